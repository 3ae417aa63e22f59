// Answers an HTTP request of the outside process, while the program stands still.

import { runAlone } from '../loop.js';
import { fetch } from '../web/fetch.js';

/** @param {object} request */
export const answerRequest = (request) => runAlone(() => fetched(request));

/** @param {any} request */
async function fetched({ url, body, ...options }) {
  try {
    const response = await fetch(url, {
      ...options,
      body: body ? Buffer.from(body, 'base64') : null,
    });
    const content = Buffer.from(await response.arrayBuffer()).toString('base64');
    return {
      status: response.status,
      url: response.url,
      headers: [...response.headers],
      body: content,
    };
  } catch (/** @type {any} */ error) {
    return { error: error.message };
  }
}
