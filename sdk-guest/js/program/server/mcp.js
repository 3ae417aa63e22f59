// `#mcp` in a server. It has no tools of the host, so a request to another server is plain HTTP.

/** @type {typeof import('../mcp/http.js').answerOfServer} */
export const answerOfServer = () => undefined;
