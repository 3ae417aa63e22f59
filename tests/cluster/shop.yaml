openapi: 3.1.0
info: { title: The shop of examples/support as a web API, version: "1" }
paths:
  /orders:
    get:
      operationId: orders
      summary: Lists the orders of a customer.
      parameters:
        - { name: customer, in: query, required: true, schema: { type: string } }
      responses:
        "200": { description: The orders. }
  /refunds:
    post:
      operationId: refund
      summary: Pays back the price of an order, once for each idempotency key.
      parameters:
        - { name: customer, in: query, required: true, schema: { type: string } }
        - { name: order, in: query, required: true, schema: { type: string } }
      responses:
        "200": { description: The refund is paid. }
