// Takes the place of `program/host.js` in a test. Each started call takes the next item of `answers`.

export { randomBytes as getRandomBytes } from 'node:crypto';

/** Items such as `{ pieces, result }` or `{ error }`. The call for `{ isSilent: true }` never ends. */
export const answers = [];
export const requests = [];
export const cancelled = [];
/** The argument of each call of `next`. */
export const waits = [];
const open = new Map();

export function next(ms) {
  waits.push(ms);
  return [...open].find(([, { isSilent }]) => !isSilent)?.[0] ?? null;
}

export function cancel(id) {
  open.delete(id);
  cancelled.push(id);
}

export const relay = {
  start(request) {
    open.set(requests.push(request), answers.shift());
    return requests.length;
  },
  read: (id) => open.get(id).pieces?.shift() ?? null,
  finish(id) {
    const { result, error } = open.get(id);
    open.delete(id);
    if (error) throw Object.assign(new Error(), { payload: error });
    return result;
  },
};

export const http = relay;
export const getEnvironment = () => [['OWN_KEY', 'granted']];
