// Sends one described request with fetch, and returns what that has seen.

import { createHash } from 'node:crypto';

export async function main({ method, url, headers, body, timeout }) {
  const options = {
    method,
    headers: Object.entries(headers).map(([name, value]) => [name, Buffer.from(value, 'hex').toString('latin1')]),
    body: body && new Blob([Buffer.from(body[0].repeat(body[1]), 'hex')]),
    signal: timeout ? AbortSignal.timeout(timeout * 1000) : undefined,
  };
  try {
    const answer = await fetch(url, options);
    const content = Buffer.from(await answer.arrayBuffer());
    return { seen: [answer.status, answer.headers.get('x-note'), content.length, createHash('sha256').update(content).digest('hex')] };
  } catch (error) {
    return { seen: error.name === 'TimeoutError' ? 'time-out' : String(error) };
  }
}
