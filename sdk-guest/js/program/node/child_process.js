// No process can start. But the MCP client of a program gets the host's tools if it starts the `command` of an
// `[mcp]` section.

import { EventEmitter } from 'node:events';
import { PassThrough, Writable } from 'node:stream';
import { absence } from '../absent.js';
import { sectionForCommand } from '../mcp/sections.js';
import { replyTo } from '../mcp/server.js';
import { settings } from '../settings.js';

class Server extends EventEmitter {
  pid = 2;
  /** @type {number | null} */
  exitCode = null;
  stdout = new PassThrough();
  stderr = new PassThrough();
  #rest = '';

  /** @param {string} name */
  constructor(name) {
    super();
    this.stdin = new Writable({
      write: (chunk, _, done) => {
        const lines = (this.#rest + chunk).split('\n');
        this.#rest = lines.pop() ?? '';
        for (const line of lines.filter(Boolean)) {
          replyTo(name, line).then(
            (reply) => reply && this.exitCode === null && this.stdout.write(`${reply}\n`),
          );
        }
        done();
      },
    }).on('finish', () => this.kill());
    queueMicrotask(() => this.emit('spawn'));
  }

  kill() {
    if (this.exitCode !== null) return false;
    this.exitCode = 0;
    this.stdout.end();
    this.stderr.end();
    queueMicrotask(() => ['exit', 'close'].forEach((event) => this.emit(event, 0, null)));
    return true;
  }

  unref() {}
}

/** @type {(program: string, args?: unknown, options?: { signal?: AbortSignal }) => Server} */
export function spawn(program, args, options) {
  const command = [program, ...(Array.isArray(args) ? args : [])];
  const name = sectionForCommand(settings().mcp ?? {}, command);
  if (!name) {
    throw absence(
      `the sandbox cannot start ${program}. If it is an MCP server, add [mcp.NAME] with ` +
        `\`command = ${JSON.stringify(command)}\`, and \`tools = ["NAME/*"]\` to the agent's section`,
    );
  }
  const server = new Server(name);
  options?.signal?.addEventListener('abort', () => server.kill());
  return server;
}
