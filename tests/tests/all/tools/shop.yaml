openapi: 3.0.3
servers: [{ url: "https://elsewhere.invalid" }]
security: [{ key: [] }]
paths:
  /orders/{id}:
    parameters: [{ $ref: "#/components/parameters/id" }]
    get:
      operationId: orders/get
      parameters:
        - &text { name: q, in: query, schema: { type: string, nullable: true } }
        - { <<: *text, name: X-Note, in: header }
        - { <<: *text, name: X-Tenant, in: header }
        - { <<: *text, name: mood, in: cookie }
        - { <<: *text, name: api_key }
        - { name: tags, in: query, explode: false, schema: { type: array } }
        - { name: more, in: query, schema: { type: object } }
      responses: { 200: { description: The order } }
    put:
      security: [{ password: [] }]
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema: { allOf: [{ properties: { note: {}, lines: {} } }] }
            encoding: { lines: { style: deepObject } }
  /orders/{id}/card: { get: {} }
  /orders/export: { get: {} }
  /refunds:
    post:
      operationId: refund
      requestBody: { content: { application/json: { schema: { $ref: "#/components/schemas/Refund" } } } }
  /photos:
    post:
      operationId: upload
      requestBody: { content: { multipart/form-data: {} } }
components:
  securitySchemes:
    password: { type: http, scheme: basic }
    key: { type: apiKey, in: query, name: api_key }
  parameters:
    id: { name: id, in: path, required: true, schema: { type: string } }
  schemas:
    Refund:
      required: [id, amount]
      properties:
        id: { type: string, readOnly: true }
        amount: { type: integer }
        before: { $ref: "#/components/schemas/Refund" }
