// Says which modules have to be `outside`, so that the packages of a program work.

import { relative } from 'node:path';
import { outsideLine, worksOutside } from '../../program/own/advice.js';
import { originOf } from '../survey/names.js';
import { isCall } from '../survey/syntax.js';
import { importsOf, modulesInside, obstacleOf } from './border.js';
import { definitionOf } from './definitions.js';

/** @typedef {import('../survey/modules.js').Module} Module */

/** @type {(wanted: import('./border.js').Import) => boolean} What a package has made is probably a client. */
const staysOutside = (wanted) =>
  wanted.isNamed &&
  (Boolean(obstacleOf(wanted)) ||
    (isCall(wanted.value) &&
      !definitionOf(wanted.value) &&
      (wanted.value.type === 'NewExpression' || originOf(wanted.value.callee) !== '')));

/** @type {(main: Module, named?: Module[]) => string | undefined} */
export function adviceFor(main, named = []) {
  const modules = modulesInside(main, named);
  const needy = modules.filter(({ links }) =>
    [...links.values()].some(({ problem = '' }) => worksOutside(problem)),
  );
  const moved = new Set([...named, ...needy]);
  for (const module of moved)
    for (const importer of modules)
      if (importsOf(module, [importer]).some(staysOutside)) moved.add(importer);
  if (moved.size === named.length) return undefined;
  if (moved.has(main)) return outsideLine([], main.path);
  const imported = modulesInside(main, [...moved]).flatMap(({ links }) =>
    [...links.values()].map(({ module }) => module),
  );
  const paths = [...moved]
    .filter((module) => imported.includes(module))
    .map(({ path }) => relative(process.env.MANES_PROJECT ?? '', path));
  return outsideLine(paths.sort(), main.path);
}
