openapi: 3.1.0
info: { title: A parcel carrier, version: "1" }
paths:
  /rates/{service}.json:
    get:
      operationId: getRate
      summary: Returns the price of a parcel in `dollars`, and the `days` until it arrives.
      parameters:
        - name: service
          in: path
          required: true
          schema: { type: string, enum: [standard, express] }
      responses:
        "200": { description: The rate. }
