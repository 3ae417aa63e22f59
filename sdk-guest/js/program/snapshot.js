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

/**
 * The host takes a second snapshot after the program's top level. `refuse` is set while that runs, and `lastTimer`
 * has the stack of the call that has set a timer.
 *
 * @type {{ refuse?: (deed: string) => never, held: Array<() => void>, lastTimer?: Error }}
 */
export const preparation = { refuse: undefined, held: [] };

/** @param {string} deed Something whose result events must not share, such as "reads the clock". */
export const needEvent = (deed) => preparation.refuse?.(deed);

/** @param {() => void} effect During the preparation, it is held back for the start of each event. */
export function inEachEvent(effect) {
  if (preparation.refuse) preparation.held.push(effect);
  else effect();
}
