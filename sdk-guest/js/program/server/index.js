// The exports of a component that runs an MCP server as a toolbox.

import '../globals.js';
import { log } from '../../index.js';
import { prepareStackTrace } from '../failure.js';
import { loadEarly } from '../libraries.js';
import { unhandled } from '../promise.js';
import { endBuild } from '../snapshot.js';
import { program } from '../source.js';
import { Client } from './client.js';
import { ServerProcess } from './process.js';

/** @param {import('../libraries.js').Library[]} libraries */
export function exportServer(libraries) {
  Object.assign(Error, { prepareStackTrace, stackTraceLimit: 30 });
  const client = new Client(new ServerProcess(libraries), log.info);
  loadEarly(libraries);
  unhandled.clear();
  endBuild();
  return {
    program: {
      /** @param {string} text */
      load(text) {
        Object.assign(program, JSON.parse(text));
      },
    },
    // What a server says about its tools is not trusted. The manifest names those that only read.
    capability: { effects: () => [] },
    toolbox: {
      listTools() {
        try {
          return client.listTools();
        } catch (/** @type {any} */ error) {
          // This function can only trap. The engine then prints what was thrown, where a stack would be noise.
          throw error.message;
        }
      },
      callTool: client.callTool.bind(client),
    },
  };
}
