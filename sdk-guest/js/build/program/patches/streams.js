// Adapts the polyfill of the web's streams.

import { ours, replaced } from './patch.js';

/** @type {import('./patch.js').Adapter} It keeps its state in fields such as `_reader`, and subclasses use the same names. */
export const privateFields = (code, path) =>
  replaced(code, path, /(?<![\w$])_(?=[a-z]{2})/g, '_polyfill_');

/**
 * A piece of an answer passes through many streams in `ai`. These functions do the same as the originals, in
 * the same jobs, but with fewer promises, closures and calls. They use the minified names of the pinned version, and
 * the comments give the names in its source.
 */
const FUNCTIONS = `
  // promiseResolvedWith, PerformPromiseThen, transformPromiseWith and uponPromise
  const DONE = o();
  d = (value) => (value === undefined ? DONE : resolvedWith(value));
  p = g = chain;
  m = upon;
  // setPromiseIsHandledToTrue
  function _(promise) { upon(promise, undefined, r); }
  // promiseCall
  function b(call, self, given) {
    try { return d(applyFunction(call, self, given)); } catch (error) { return f(error); }
  }
  // EnqueueValueWithSize, DequeueValue and PeekQueueValue
  function ut(owner, value, size) {
    if (size !== 1 && (!st(size) || size === Infinity))
      throw RangeError('Size must be a finite, non-NaN, non-negative number.');
    owner._queue.push([value, size]);
    owner._queueTotalSize += size;
  }
  function lt(owner) {
    const pair = owner._queue.shift();
    if ((owner._queueTotalSize -= pair[1]) < 0) owner._queueTotalSize = 0;
    return pair[0];
  }
  function dt(owner) { return owner._queue.peek()[0]; }
  // ReadableStreamDefaultControllerShouldCallPull
  function Rr(controller) {
    const stream = controller._controlledReadableStream;
    return (stream._reader?._readRequests.length > 0 || controller._strategyHWM > controller._queueTotalSize) &&
      !controller._closeRequested && stream._state === 'readable' && controller._started;
  }
  // TransformStreamSetBackpressure. The promise is made only for those who wait for it.
  function ki(stream, backpressure) {
    if (stream._backpressureChangePromise) settle(stream._backpressureChangePromise, false, undefined);
    stream._backpressureChangePromise = undefined;
    stream._backpressure = backpressure;
  }
  // TransformStreamDefaultSourcePullAlgorithm
  function Vi(stream) {
    ki(stream, false);
    return (stream._backpressureChangePromise = new a(internal));
  }
`;

/** @type {Array<[old: string, own: string]>} The same for parts of functions. */
const PARTS = [
  ['let r=e._backpressureChangePromise;', 'let r=e._backpressureChangePromise??=new a(internal);'],
  ['var x=class{', 'var x=Queue,unused=class{'],
  // The steps of a pipe
  ['p(this._pipeStep(),', 'upon(this._pipeStep(),'],
  ['p(Ar,this._settleTick)', 'upon(Ar,this._settleTick)'],
  ['u(this._stepExecutor)', 'this._resolveStep=this._rejectStep=new a(internal)'],
  ['this._rejectStep=void 0,t(!1)', 'this._rejectStep=void 0,settle(t,!1,!1)'],
  ['this._rejectStep=void 0,e(!0)', 'this._rejectStep=void 0,settle(e,!1,!0)'],
  ['this._rejectStep=void 0,t(e)', 'this._rejectStep=void 0,settle(t,!0,e)'],
  // `ready` of a writer
  [
    'u((t,n)=>{e._readyPromise_resolve=t,e._readyPromise_reject=n})',
    '(e._readyPromise_resolve=e._readyPromise_reject=new a(internal))',
  ],
  ['e._readyPromise_resolve(void 0)', 'settle(e._readyPromise_resolve,!1)'],
  ['e._readyPromise_reject(t)', 'settle(e._readyPromise_reject,!0,t)'],
];

/** @type {import('./patch.js').Adapter} */
export function fasterStreams(code, path) {
  code = replaced(code, path, /\}\)\(\);?\s*$/, `;${FUNCTIONS}$&`);
  for (const [old, own] of PARTS)
    code = replaced(code, path, new RegExp(old.replace(/\W/g, '\\$&')), own);
  return `const { chain, internal, Promise, resolvedWith, settle, upon } = ${ours('../promise.js')};
    const { Queue } = ${ours('../web/queue.js')};
    const applyFunction = Reflect.apply;
    ${privateFields(code, path)}`;
}
