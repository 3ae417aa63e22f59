// The counterpart of the fixture `remember` for Restate. It takes the same list, and makes a durable step for each item.
import { createServer } from "node:http2";
import { createRequire } from "node:module";

const restate = createRequire(`${process.argv[2]}/`)("@restatedev/restate-sdk");

/** @type {(context: any, steps: unknown[]) => Promise<unknown[]>} */
async function run(context, steps) {
  const results = [];
  for (const _ of steps) results.push(await context.run(() => null));
  return ["done", ...results];
}

const services = [restate.service({ name: "remember", handlers: { run } })];
const server = createServer(restate.createEndpointHandler({ services, logger() {} }));
server.listen(0, "127.0.0.1", () => console.log(/** @type {any} */ (server.address()).port));
