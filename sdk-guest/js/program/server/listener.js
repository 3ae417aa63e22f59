// Takes the place of packages such as express, which many servers import for a second transport.

export default function listener() {
  throw new Error('a server in the sandbox cannot listen on a port; choose its stdio transport');
}

export { listener as getRequestListener, listener as serve };
