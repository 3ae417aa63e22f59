// Subprocesses. The `command` of an `[mcp]` section does not start, because the host has that server.

import processes from 'node:child_process';
import { errorMonitor } from 'node:events';
import { activation, warnOnce } from '../program/activation.js';
import { sectionForCommand } from '../program/mcp/sections.js';
import { spawn as spawnServer } from '../program/node/child_process.js';
import { settings } from '../program/settings.js';
import { pass } from './moments.js';
import { noteForeignPorts } from './servers.js';
import { wrap } from './wrap.js';

/** The time that a process takes on the recorded clock, so that a loop which polls with one reaches its deadline. */
const PROCESS_MS = 10;

/** @type {Set<processes.ChildProcess>} */
const running = new Set();

/** Returns their names. A process with which the program converses, such as a browser, only waits for more. */
export const busyProcesses = () =>
  [...running]
    .filter(
      ({ stdio }) => !stdio.some((/** @type {any} */ pipe) => pipe?.writable && pipe.bytesWritten),
    )
    .map(({ spawnfile }) => spawnfile);

/** @type {(name: string, error: any) => void} A framework may show the error only to the model. */
function warnOfRefusal(name, error) {
  const reason = {
    ENOENT: 'it sees only the system, its project, and `directories` in `[agent.NAME.native]`',
    EACCES: 'the file must be executable, and the host needs bubblewrap; see `manes doctor`',
    EPERM: 'the host needs bubblewrap for that; see `manes doctor`',
  }[String(error?.code)];
  if (reason) warnOnce(`the program cannot start ${name}: ${reason}`);
}

/** @type {(name: string, start: () => any) => any} */
function starting(name, start) {
  activation.hasActed = true;
  noteForeignPorts();
  pass(PROCESS_MS);
  try {
    const result = start();
    warnOfRefusal(name, result?.error);
    return result;
  } catch (error) {
    warnOfRefusal(name, error);
    throw error;
  }
}

/** @param {processes.ChildProcess} child */
function noticeMcpServer({ stdin, spawnfile }) {
  wrap(stdin ?? {}, 'write', (write, given) => {
    if (typeof given[0] === 'string' && /"method":"initialize".*"protocolVersion"/.test(given[0])) {
      warnOnce(
        `the host does not know the MCP server that the program starts with ${spawnfile}; to put its tools under rules, ` +
          'add [mcp.NAME] with its `command`, and `tools = ["NAME/*"]` to the agent\'s section',
      );
    }
    return write(...given);
  });
}

export function hookProcesses() {
  wrap(processes, 'spawn', (real, given) => {
    const [name, args, options] = given;
    const command = [name, ...(Array.isArray(args) ? args : [])].map(String);
    const { mcp = {} } = settings();
    const section = sectionForCommand(mcp, command);
    // A similar command may be another use of the same program, unless it has the options of the MCP clients.
    const isClient = options?.shell === false && options.stdio?.[0] === 'pipe';
    return section && (isClient || String(mcp[section].command) === String(command))
      ? spawnServer(name, args, options)
      : real(...given);
  });
  wrap(processes.ChildProcess.prototype, 'spawn', (real, [options], child) => {
    child.once(errorMonitor, (/** @type {Error} */ error) => warnOfRefusal(options.file, error));
    child.once('spawn', () => running.add(child)).once('exit', () => running.delete(child));
    const result = starting(options.file, () => real(options));
    noticeMcpServer(child);
    return result;
  });
  for (const name of ['spawnSync', 'execSync', 'execFileSync'])
    wrap(processes, name, (real, given) =>
      starting(String(given[0]).split(' ')[0], () => real(...given)),
    );
}
