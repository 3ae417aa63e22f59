import { EventEmitter } from 'node:events';
import { env } from '../environment.js';
import { stopJobs } from '../jobs.js';
import { ROOT } from '../source.js';
import { stderr, stdin, stdout } from '../stdio.js';

/** @type {{ code: number, output?: string } | undefined} The first `exit`, with the result or the last error. */
export let exited;

/**
 * Ends the program. Only an exception can leave the caller, so its `catch` and `finally` still run.
 *
 * @param {number} [code]
 * @returns {never}
 */
function exit(code = process.exitCode ?? 0) {
  if (!exited) {
    exited = { code: Number(code) };
    process.emit('exit', code);
    if (exited.code !== 0) [exited.output] = stderr.logged.split('\n');
    else if (stdout.isResult) exited.output = stdout.take();
  }
  stopJobs();
  throw new Error(`process.exit(${code}) was called`);
}

function hrtime([seconds, nanoseconds] = [0, 0]) {
  const passed = performance.now() * 1e6 - seconds * 1e9 - nanoseconds;
  return [Math.floor(passed / 1e9), passed % 1e9];
}
hrtime.bigint = () => BigInt(performance.now()) * 1_000_000n;

class Process extends EventEmitter {
  arch = 'wasm32';
  platform = 'wasi';
  pid = 1;
  version = '';
  /** Without `node` here, libraries choose their code for the web. */
  versions = {};
  execPath = '/usr/bin/node';
  argv = ['node', '/manes'];
  /** @type {string[]} */
  execArgv = [];
  /** @type {number | undefined} */
  exitCode;
  env = env;
  stdin = stdin;
  stdout = stdout;
  stderr = stderr;
  exit = exit;
  hrtime = hrtime;
  cwd = () => ROOT;
  uptime = () => performance.now() / 1000;
  /** @type {(callback: Function, ...given: unknown[]) => void} */
  nextTick = (callback, ...given) => queueMicrotask(() => callback(...given));
  /** @type {(warning: unknown) => void} */
  emitWarning = (warning) => void stderr.write(`${warning}\n`);
  /** Variables come only from the manifest's `env`. */
  loadEnvFile = () => {};
}

const process = new Process();
export default process;
