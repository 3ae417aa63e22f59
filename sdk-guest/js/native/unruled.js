// Only the bundle has the rules for own tools. This warns if Node runs a file of the project by itself.

import processes from 'node:child_process';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import threads from 'node:worker_threads';
import { warnOnce } from '../program/activation.js';
import { program, ROOT } from './layer/source.js';
import { wrap } from './wrap.js';

/** @param {unknown} file A path or a URL. */
export function noticeUnruled(file) {
  const [{ rules, outside }, name] = [program.own, String(file)];
  if (rules.length + outside.length === 0) return;
  if (/(^|\/)node_modules\/|^(node|data):|\.json$/.test(name)) return;
  warnOnce(
    `\`own/\` rules and \`outside\` do not apply in ${relative(ROOT, name.startsWith('file:') ? fileURLToPath(name) : name)}, ` +
      'because it is loaded by a computed name, a worker or another process; if it has or calls such a tool, import it by a fixed name',
  );
}

export function watchWorkers() {
  threads.Worker = new Proxy(threads.Worker, {
    construct(real, given, target) {
      if (!given[1]?.eval) noticeUnruled(given[0]);
      return Reflect.construct(real, given, target);
    },
  });
  wrap(processes, 'fork', (real, given) => {
    noticeUnruled(given[0]);
    return real(...given);
  });
}
