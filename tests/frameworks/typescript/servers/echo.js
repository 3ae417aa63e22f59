// An HTTP server in a thread of its own, because the tests block theirs. It answers with the credential.

import { createServer } from 'node:http';
import { parentPort, workerData } from 'node:worker_threads';

const server = createServer(({ headers: { authorization } }, response) =>
  response.end(`${authorization === `Bearer ${workerData}` ? 'right' : 'wrong'} ${authorization}`),
);
server.listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
