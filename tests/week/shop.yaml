openapi: 3.1.0
info: { title: A shop that ignores idempotency keys, version: "1" }
paths:
  /refunds:
    post:
      operationId: refund
      summary: Pays an amount back.
      parameters:
        - { name: order, in: query, required: true, schema: { type: string } }
        - { name: amount, in: query, required: true, schema: { type: integer } }
        - { name: note, in: query, required: true, schema: { type: string } }
      responses:
        "200": { description: The refund is booked. }
