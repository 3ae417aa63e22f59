// Bundles the user's own modules for Node. In the bundle, `__manes` is the object from `native/layer/source.js`.

import { resolve } from 'node:path';
import { withLines } from '../program/lines.js';
import { accessTo, ownFiles } from '../program/own.js';
import { isLibrary } from '../program/packages.js';
import { firstParameter } from '../program/parameter.js';
import { BUNDLING, filesOf } from '../program/toolchain.js';
import { parsed, within } from '../survey/syntax.js';
import { offeredTo } from './computed.js';
import { linkLibraries, withLoads } from './links.js';

/** @typedef {import('../program/toolchain.js').Toolchain} Toolchain */

const FOR_NODE = {
  ...BUNDLING,
  platform: 'node',
  conditions: ['manes'],
  target: `node${process.versions.node}`,
  loader: { '.css': 'empty', '.md': 'text' },
};

/** @type {(node: import('../survey/syntax.js').Node) => boolean} Whether the bundler can find the files for this name. */
const isVisible = (node) =>
  node?.type === 'StringLiteral' ||
  node?.expressions?.length === 0 ||
  /^\.\.?\/[^./]/.test(node?.quasis?.[0].value.raw);

/** @type {(tools: Toolchain, path: string, text: string, offer: typeof offeredTo) => string} Lets Node resolve computed names from this file. */
function withComputedImports(tools, path, text, offer) {
  if (!/\b(import|require)\s*\((?!\s*['"][^'"]*['"]\s*\))|require\.resolve/.test(text)) return text;
  const hasOwnRequire = /\b(const|let|var|function) require\b/.test(text);
  const starts = within(parsed(tools, path, text)).flatMap((node) => {
    const { type, callee, object, property, source = node.arguments?.[0] } = node;
    const isRequire = !hasOwnRequire && (callee ?? object)?.name === 'require';
    const loads = isRequire || type === 'ImportExpression' || callee?.type === 'Import';
    return loads && (object ? property.name === 'resolve' : !isVisible(source)) ? node.start : [];
  });
  for (const start of starts.sort((one, other) => other - one))
    text = `${text.slice(0, start)}__manesMeta.${text.slice(start)}`;
  return text.includes('__manesMeta.import') ? offer(path) + text : text;
}

/** @type {(name: string, otherwise: string) => string} */
const optional = (name, otherwise) => `(typeof ${name} === 'undefined' ? ${otherwise} : ${name})`;

/**
 * Marks each `await` for `program/source.js`. The build's additions do nothing in a function whose text the program
 * sends elsewhere, as to a browser.
 *
 * @type {(tools: Toolchain, bundle: string) => string}
 */
function withMarks(tools, bundle) {
  const edits = within(parsed(tools, 'bundle.js', bundle)).flatMap(
    ({ type, start, end, loc, callee }) => {
      if (type === 'AwaitExpression') {
        const mark = `await (${optional('__manes', '{ awaited: {} }')}.awaited[${loc.start.line}] =`;
        return [
          [start, start + 'await'.length, mark],
          [end, end, ')'],
        ];
      }
      if (callee?.name === '__name')
        return [[start, callee.end, optional('__name', '(value) => value')]];
      const isNote =
        callee?.object?.name === '__manes' && /^(note|steadyId)$/.test(callee.property.name);
      const idle = '{ note() {}, steadyId: (_, id) => id }';
      return isNote ? [[start, callee.object.end, optional('__manes', idle)]] : [];
    },
  );
  let [text, done] = ['', 0];
  for (const [start, end, code] of edits.sort((one, other) => one[0] - other[0]))
    [text, done] = [text + bundle.slice(done, start) + code, end];
  return text + bundle.slice(done);
}

/**
 * @param {Toolchain} tools
 * @param {string} main The absolute path of the source.
 * @param {string} name The manifest's `function`.
 * @param {import('../tools/index.js').OwnTools} ownTools
 */
export async function bundleCode(tools, main, name, ownTools) {
  /** @type {import('./links.js').Links} */
  const links = { sdk: new Set(), libraries: new Set() };
  const { entry, ending } = await accessTo(tools, main, name, {
    ...FOR_NODE,
    plugins: [linkLibraries(tools, structuredClone(links))],
  });
  /** @param {typeof offeredTo} offer */
  const build = (offer) =>
    tools.esbuild.build({
      ...FOR_NODE,
      stdin: { contents: entry, resolveDir: process.cwd() },
      define: {
        'import.meta': '__manesMeta',
        __dirname: '__manesMeta.dirname',
        __filename: '__manesMeta.filename',
        'require.main': '__manesMain',
      },
      sourcemap: 'inline',
      plugins: [
        linkLibraries(tools, links),
        ownFiles(tools, main, ending, ownTools, (path, text) =>
          withComputedImports(tools, path, text, offer),
        ),
      ],
    });
  // The offered files are a guess, so they must not fail the build.
  const { outputFiles, metafile } = await build(offeredTo).catch(() => build(() => ''));
  const [{ text }] = outputFiles;
  const body = text.slice(0, text.lastIndexOf('//# sourceMappingURL='));
  const map = JSON.parse(Buffer.from(text.slice(text.lastIndexOf(',') + 1), 'base64').toString());
  const modules = filesOf(metafile).filter((path) => !isLibrary(resolve(path)));
  // CommonJS may rely on the sloppy mode.
  const isStrict = modules.every((path) => metafile.inputs[path]?.format !== 'cjs');
  return {
    ...withLines(body, map),
    code: `(async function (__manes, module, require) { ${isStrict ? '"use strict"; ' : ''}${withLoads(withMarks(tools, body))}})`,
    links,
    modules,
    parameter: firstParameter(text, name),
  };
}
