// The build loads the libraries, and each activation starts from a snapshot of that moment. This
// module notices when a library takes something that must not be the same in all activations.

let building = true;
/** @type {string | undefined} */
let taken;

export const isBuilding = () => building;

export function endBuild() {
  building = false;
}

/** @param {string} what Something that only an activation has, such as "the clock". */
export function noteUse(what) {
  taken ??= what;
}

/** Returns the first note since the last call. */
export function takeUse() {
  const what = taken;
  taken = undefined;
  return what;
}
