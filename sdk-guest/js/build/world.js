/**
 * Removes the imports that the code does not use from the world, which is the first item of the
 * text.
 *
 * @param {string} text
 * @param {string[]} imports
 */
export function usedWorld(text, imports) {
  const end = text.indexOf('\n}');
  /** @param {string} line */
  const isUsed = (line) => {
    const [, id] = line.match(/^\s*import ([^@;]+)/) ?? [];
    return !id || imports.includes(id);
  };
  return text.slice(0, end).split('\n').filter(isUsed).join('\n') + text.slice(end);
}
