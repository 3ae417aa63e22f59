// Clients get an `Agent` for their connections even if they send their requests with `fetch`.

import { EventEmitter } from 'node:events';

/** The host owns all connections, so these settings have no effect. */
export class Agent extends EventEmitter {
  constructor(options = {}) {
    super();
    this.options = options;
  }

  destroy() {}
}

export const globalAgent = new Agent();
