// An MCP client with the functions of `manes:tools/toolbox`. It has one request open at a time.

import { outputOf, parsed } from './result.js';

const HELLO = {
  protocolVersion: '2025-06-18',
  capabilities: {},
  clientInfo: { name: 'manes', version: '0.1.0' },
};
/** The host waits 10 s for a list of tools. Giving up earlier lets the message name the cause. */
const START_SECONDS = 8;
const METHOD_NOT_FOUND = -32601;

export class Client {
  #server;
  #log;
  #lastId = 0;
  /** @type {{ result?: any, error?: { message: string } } | undefined} */
  #answer;

  /**
   * @param {import('./process.js').ServerProcess} server
   * @param {(line: string) => void} log It gets the output that is no message.
   */
  constructor(server, log) {
    this.#server = server;
    this.#log = log;
  }

  listTools() {
    this.#connect();
    const tools = [];
    const cursors = new Set();
    /** @type {string | undefined} */
    let cursor;
    do {
      if (cursors.has(cursor)) throw new Error('the MCP server repeats a page of its tools');
      cursors.add(cursor);
      const page = this.#request('tools/list', { cursor }, START_SECONDS);
      if (!Array.isArray(page.tools)) throw new Error('the MCP server has sent no list of tools');
      tools.push(...page.tools);
      cursor = page.nextCursor;
    } while (cursor);
    return tools.map(toolOf);
  }

  /** @type {(name: string, given: string, key: string) => ReturnType<typeof outputOf>} */
  callTool(name, given, key) {
    // A call that has reached the server may have had effects, so its error must not invite a retry.
    const tag = this.#server.ending ? 'unavailable' : 'failed';
    try {
      this.#connect();
      const params = { name, arguments: JSON.parse(given), _meta: { 'manes/key': key } };
      const result = this.#request('tools/call', params);
      const output = outputOf(result);
      if (result.isError === true) throw new Error(output.text);
      return output;
    } catch (/** @type {any} */ error) {
      throw { tag, val: error.message.toWellFormed() };
    }
  }

  #connect() {
    if (this.#lastId > 0) return;
    this.#server.start((line) => this.#receive(line));
    this.#request('initialize', HELLO, START_SECONDS);
    this.#send({ method: 'notifications/initialized' });
  }

  /** @type {(method: string, params: object, seconds?: number) => any} */
  #request(method, params, seconds) {
    this.#lastId += 1;
    this.#send({ id: this.#lastId, method, params });
    this.#server.runUntil(() => this.#answer !== undefined, seconds);
    const { result, error } = this.#answer ?? {};
    this.#answer = undefined;
    if (error) throw new Error(`the MCP server has refused ${method}: ${error.message}`);
    if (!result) throw new Error(`the MCP server has answered ${method} without a result`);
    return result;
  }

  /** @param {object} message */
  #send(message) {
    this.#server.send(JSON.stringify({ jsonrpc: '2.0', ...message }));
  }

  /** @param {string} line */
  #receive(line) {
    const message = parsed(line);
    const { jsonrpc, id, method, params } = message ?? {};
    if (!jsonrpc) this.#log(line);
    else if (!method) this.#answer = id === this.#lastId ? message : this.#answer;
    else if (method === 'notifications/message') this.#log(JSON.stringify(params));
    else if (method === 'ping') this.#send({ id, result: {} });
    else if (id !== undefined)
      this.#send({ id, error: { code: METHOD_NOT_FOUND, message: `Manes offers no ${method}` } });
  }
}

/** @param {{ name?: unknown, description?: unknown, inputSchema?: object } | null} tool */
function toolOf(tool) {
  if (typeof tool?.name !== 'string') throw new Error('the MCP server has a tool without a name');
  return {
    name: tool.name.toWellFormed(),
    description: String(tool.description ?? '').toWellFormed(),
    parameters: JSON.stringify(tool.inputSchema ?? { type: 'object' }),
  };
}
