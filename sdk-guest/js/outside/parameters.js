// Rules need arguments by name, and functions take them by position. Both sides use this module.

/**
 * @typedef {object} Parameter
 * @property {string} [name] Beside `fields`, it takes the remaining ones.
 * @property {Array<{ name: string, fallback?: unknown }>} [fields] The parts of a destructured object.
 * @property {unknown} [fallback] Its default, if that is a constant.
 * @property {boolean} [isRest]
 */

/** @type {Parameter[]} For a function whose declaration is not known. */
export const UNKNOWN = [{ name: 'arguments', isRest: true }];

/** @type {(parameters: Parameter[]) => string[]} */
export const namesOf = (parameters) =>
  parameters.flatMap(({ name, fields = [] }) => namesOf(fields).concat(name ?? []));

/** @type {(parameters: Parameter[], values: any[]) => Record<string, unknown>} */
export function byName(parameters, values) {
  const pairs = parameters.flatMap(({ name, fields, fallback, isRest }, index) => {
    const { [index]: value = fallback } = values;
    if (!fields) return [[name, isRest ? values.slice(index) : value]];
    const keys = namesOf(fields);
    const named = Object.entries(
      byName(
        fields,
        keys.map((key) => value?.[key]),
      ),
    );
    const others = Object.entries(value ?? {}).filter(([key]) => !keys.includes(key));
    return name ? [...named, [name, Object.fromEntries(others)]] : named;
  });
  return Object.fromEntries(pairs.filter(([, value]) => value !== undefined));
}

/** @type {(parameters: Parameter[], given: Record<string, any>) => unknown[]} */
export function byPosition(parameters, given) {
  const unknown = Object.keys(given).find((key) => !namesOf(parameters).includes(key));
  if (unknown !== undefined) throw new TypeError(`the function has no parameter \`${unknown}\``);
  return parameters.flatMap(({ name = '', fields, isRest }) => {
    if (!fields) return isRest ? (given[name] ?? []) : [given[name]];
    // The remaining fields must not replace one that a rule has checked.
    return [
      { ...given[name], ...Object.fromEntries(namesOf(fields).map((key) => [key, given[key]])) },
    ];
  });
}
