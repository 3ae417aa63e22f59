// The build lets these names in the binding mean Node's own classes, because Hono's server replaces the global ones.

import './recorded.js'; // first, because Node's classes draw the boundaries of forms

export const { Request, Response } = globalThis;
