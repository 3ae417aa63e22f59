// A worker that serves OpenAI's embeddings on loopback. A vector says whether its text mentions tea and dogs.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { parentPort } from 'node:worker_threads';

const server = createServer(async (request, response) => {
  const { model, input } = await json(request);
  const data = input.map((text, index) => ({
    index,
    embedding: [+text.includes('tea'), +text.includes('dog')],
  }));
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify({ model, data, usage: { prompt_tokens: 1, total_tokens: 1 } }));
});
server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
