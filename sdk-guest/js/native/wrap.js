/**
 * Lets `around` handle the calls of a function, which keeps its name and its properties.
 *
 * @param {any} owner
 * @param {string} name
 * @param {(real: (...given: any[]) => any, given: any[], self: any) => unknown} around
 */
export function wrap(owner, name, around) {
  if (!owner[name]) return;
  owner[name] = new Proxy(owner[name], {
    apply: (real, self, given) =>
      around((...passed) => Reflect.apply(real, self, passed), given, self),
  });
}
