// Finds the `[mcp]` section for the server that a program wants to start or to reach.

/** @typedef {NonNullable<import('../settings.js').Settings['mcp']>} Sections */

const RUNNER = /^(bunx?|deno|dlx|docker|exec|node|npm|npx|pipx|pnpm|python[\d.]*|run|tsx|uvx?)$/;

/** @type {(command: string[]) => string | undefined} Returns the package or file, without folders, version or ending. */
const programOf = (command) =>
  command
    .filter((word) => !word.startsWith('-'))
    .map((word) => word.replace(/(?<=.)@[^/]*$|\.[cm]?[jt]s$|\.py$/, '').replace(/^[^@].*\//, ''))
    .find((word) => !RUNNER.test(word));

/** @type {(sections: Sections, command: string[]) => string | undefined} Paths often differ from those of the manifest. */
export function sectionForCommand(sections, command) {
  /** @type {(form: (command: string[]) => unknown) => string[]} */
  const equalIn = (form) =>
    Object.entries(sections)
      .filter(
        ([, section]) =>
          section.command && form(command) && form(section.command) === form(command),
      )
      .map(([name]) => name);
  const similar = equalIn(programOf);
  return equalIn(JSON.stringify)[0] ?? (similar.length === 1 ? similar[0] : undefined);
}

/** @type {(url: string) => string} The query often has a key. */
const placeOf = (url) => new URL(url).href.replace(/\/?([?#].*)?$/, '');

/** @type {(known: string, place: string) => boolean} The host writes `*` for a part that may be a credential. */
const fits = (known, place) =>
  known.endsWith('/*') ? place.startsWith(known.slice(0, -1)) : known === place;

/** @type {(sections: Sections, url: string) => string | undefined} */
export const sectionForUrl = (sections, url) =>
  Object.entries(sections).find(
    ([, section]) => section.url && fits(placeOf(section.url), placeOf(url)),
  )?.[0];
