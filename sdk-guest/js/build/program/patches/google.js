// The sandbox gets the build of `@google/genai` for browsers, which does not look for a key in the variables.

import { replaced } from './patch.js';

/** @type {import('./patch.js').Adapter} */
export const googleKey = (code, path) =>
  replaced(
    code,
    path,
    /if \(options\.apiKey == null\)/,
    'options = { ...options, apiKey: options?.apiKey ?? process.env.GOOGLE_API_KEY ?? process.env.GEMINI_API_KEY }; $&',
  );
