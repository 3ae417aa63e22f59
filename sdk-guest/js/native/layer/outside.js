// Answers an HTTP request of the outside process, while the program stands still.

import { fetchBlocking } from '../fetch.js';

/** @param {{ method: string, url: string, headers: Array<[string, string]>, redirect: string, body: string }} request */
export function answerRequest({ headers, body, redirect, ...rest }) {
  try {
    const request = { ...rest, headers: new Headers(headers), body: Buffer.from(body, 'base64') };
    const answer = fetchBlocking(request, redirect);
    const content = Buffer.from(/** @type {string} */ (answer.body ?? '')).toString('base64');
    return { status: answer.status, url: answer.url, headers: [...answer.headers], body: content };
  } catch (/** @type {any} */ error) {
    return { error: error.message };
  }
}
