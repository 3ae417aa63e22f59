import { absence } from '../absent.js';
import { EventTarget } from './events.js';

/** Libraries refer to this class when they are loaded. */
export class WebSocket extends EventTarget {
  static CONNECTING = 0;
  static OPEN = 1;
  static CLOSING = 2;
  static CLOSED = 3;

  constructor() {
    super();
    throw absence(
      'the sandbox cannot open a WebSocket. Send requests with fetch, or use the tools of an MCP server',
    );
  }
}
