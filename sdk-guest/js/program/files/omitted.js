// The entries of the project's folders that a program was not given. The build uses this too.

/** @type {(name: string) => number} The ledger stores this instead of a name that the code does not have. */
export const digestOfName = (name) =>
  [...name].reduce((digest, sign) => (digest * 31 + sign.charCodeAt(0)) | 0, 0);
