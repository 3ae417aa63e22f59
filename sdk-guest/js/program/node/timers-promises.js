import * as timers from '../timers.js';

/** @type {(ms?: number, value?: unknown, options?: { signal?: AbortSignal, ref?: boolean }) => Promise<unknown>} */
export const setTimeout = (ms, value, { signal, ref = true } = {}) =>
  new Promise((resolve, reject) => {
    const timer = timers.setTimeout(() => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    }, ms);
    function abort() {
      timer.close();
      const error = new Error('The operation was aborted', { cause: signal?.reason });
      reject(Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }));
    }
    if (!ref) timer.unref();
    if (signal?.aborted) abort();
    else signal?.addEventListener('abort', abort);
  });

export const setImmediate = setTimeout.bind(undefined, 0);
