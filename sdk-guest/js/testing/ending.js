// `#ending` outside of a program, where nothing announces the end.

/** @type {(step: () => void) => void} */
export const atEnd = (step) => step();
