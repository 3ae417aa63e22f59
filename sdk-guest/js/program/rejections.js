import { runJobs } from './jobs.js';
import process from './node/process.js';
import { unhandled } from './promise.js';

/** As in Node, a rejection without a handler is an uncaught exception. */
export function reportRejections() {
  for (const [promise, reason] of unhandled) {
    unhandled.delete(promise);
    if (!process.emit('unhandledRejection', reason, promise)) throw reason;
    runJobs();
  }
}
