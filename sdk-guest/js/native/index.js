// Serves one turn of a native program. `build/native/binding.js` bundles this module with the layer for programs.

import './recorded.js';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { received } from '../component/events.js';
import { Reject } from '../errors.js';
import { activation, warnOnce } from '../program/activation.js';
import { answer, entryOf, tryLoading } from '../program/entry.js';
import { loadIds } from '../program/kept/ids.js';
import * as own from '../program/own/index.js';
import { beginScript } from '../program/script.js';
import { settings } from '../program/settings.js';
import { endBuild } from '../program/snapshot.js';
import { adaptLibraries } from './adapters.js';
import { handlerOf } from './apps.js';
import { watchTimers } from './background.js';
import { turn } from './channel.js';
import { hookClients } from './clients.js';
import { Ending } from './ending.js';
import { checkVersions, setVariables, silenceExperiments } from './environment.js';
import { hookFetch } from './fetch.js';
import { continueFiles } from './files.js';
import { BUNDLE, evaluate, isScript, program, sdk } from './layer/source.js';
import { hookProcesses } from './processes.js';
import { hookServers, webServers } from './servers.js';
import { watchSockets } from './sockets.js';
import { holdBackUntilTurn } from './spare.js';
import { prepareStackTrace } from './stack.js';
import { hookTerminal } from './terminal.js';
import { watchWorkers } from './unruled.js';
import { EVENT, fromWire } from './wire.js';
import { watchWithheld } from './withheld.js';

/**
 * What the build adds to the description of a program.
 *
 * @typedef {object} Built
 * @property {string} node Its version.
 * @property {Array<{ name: string, version: string, folder: string }>} packages Those that the user's code imports.
 * @property {string[]} granted The folders of the project that the host mounts.
 * @property {string[]} folders The others, some of which may have no deployed file.
 */

/** @param {typeof sdk} modules */
export function serve(modules) {
  const built = JSON.parse(readFileSync(`${__dirname}/program.json`, 'utf8'));
  Object.assign(program, built, { code: readFileSync(BUNDLE, 'utf8') });
  Object.assign(sdk, modules);
  endBuild();
  /** @type {typeof activation.event} */
  let event;
  Object.defineProperty(activation, 'event', {
    get: () => (event ??= received(fromWire(turn().event, EVENT))),
  });
  const { args, route } = settings();
  const ending = new Ending(!route && (isScript() || args !== undefined));
  setImmediate(() => run(built, ending).catch((error) => ending.fail(error)));
}

/** @param {Built} built */
function prepareNode(built) {
  Object.assign(Error, { prepareStackTrace, stackTraceLimit: 30 });
  if (isScript()) process.argv[1] = `${process.cwd()}/${program.source}`;
  checkVersions(built);
  setVariables();
  silenceExperiments();
  // A folder that is missing belongs to outside code. Only the real project, and no copy, has `.manes`.
  const granted = built.granted.filter((folder) => existsSync(folder || '.manes'));
  if (!granted.includes(''))
    for (const folder of built.folders) mkdirSync(folder, { recursive: true });
  continueFiles(granted);
  adaptLibraries(granted);
  hookClients();
  hookFetch();
  hookProcesses();
  hookServers();
  hookTerminal();
  holdBackUntilTurn();
  watchSockets();
  watchTimers();
  watchWithheld();
  watchWorkers();
  syncBuiltinESMExports();
}

/** @type {(built: Built, ending: Ending) => Promise<void>} */
async function run(built, ending) {
  const { prints } = ending;
  prepareNode(built);
  loadIds();
  if (prints) beginScript(ending.event);
  if (settings().only_load) {
    await tryLoading(own, handlerOf);
    return ending.report('ok', []);
  }
  const { entry: root } = await evaluate(own);
  const { event } = ending;
  const entry = isScript() ? root : await entryOf(root);
  if (!prints)
    return ending.answer(await answer(settings().route ? await handlerOf(entry) : entry, event));

  if (isScript()) ending.exports = root;
  else if (typeof entry === 'function') await entry();
  else
    throw new Reject(
      `${program.name} in ${program.source} is no function, so it cannot run with \`args\``,
    );
  ending.hasReturned = true;
  process.once('exit', () => {
    if (webServers().length > 0)
      warnOnce(
        'the script leaves a server that nobody can reach; to send it the event, add a line such as `route = "POST /chat"`',
      );
  });
}
