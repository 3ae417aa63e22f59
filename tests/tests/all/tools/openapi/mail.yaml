swagger: 2.0
basePath: /api
parameters:
  ids: { name: ids, in: query, type: array, items: { type: integer } }
definitions:
  Draft: { properties: { size: { type: integer, x-nullable: true }, token: { type: string } }, required: [token] }
paths:
  /mails:
    parameters: [{ $ref: "#/parameters/ids" }]
    get:
      parameters:
        - { name: to, in: query, type: array, collectionFormat: multi }
        - { name: tags, in: query, type: array, collectionFormat: pipes }
        - { name: limit, in: query, type: integer, maximum: "50", minimum: few }
        - { name: token, in: query, type: string, required: true }
    put:
      parameters: [{ name: draft, in: body, schema: { allOf: [{ $ref: "#/definitions/Draft" }] } }]
    post:
      consumes: [multipart/form-data]
      parameters:
        - { name: text, in: formData, type: string }
        - { name: to, in: formData, type: array, collectionFormat: multi }
        - { name: photo, in: formData, type: file }
    patch:
      consumes: [application/x-www-form-urlencoded; charset=ISO-8859-1]
      parameters: [{ name: text, in: formData, type: string }]
  /bot{token}/me: { get: { operationId: me } }
  /photos: { post: { parameters: [{ name: photo, in: formData, type: file, required: true }] } }
