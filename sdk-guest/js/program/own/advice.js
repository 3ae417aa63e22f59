// The advice for code that cannot work in the sandbox. The build uses it too.

/** The host puts in the agent's name. */
export const NATIVE_LINE =
  'To run the whole program in Node, add this line to the end of the manifest: [agent.NAME.native]';

/** @type {(problem: string) => boolean} It knows the reasons in `build/program/packages.js`. */
export const worksOutside = (problem) =>
  /it (opens sockets\. Use|has native code|starts processes)|cannot run \S+\.(node|wasm)/.test(
    problem,
  );

/** @type {(paths: string[], source: string) => string} Without paths, the code is in the agent's own file. */
export function outsideLine(paths, source) {
  const move =
    paths.length > 0 ? '' : `move it from ${source} into the functions of another file, and `;
  const names = paths.map((path) => JSON.stringify(path)).join(', ') || '"FILE"';
  return `To run such code outside the sandbox, ${move}add this line to the agent's section: outside = { names = [${names}] }`;
}
