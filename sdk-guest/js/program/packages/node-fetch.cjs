// Takes the place of the package node-fetch, which would open sockets.

module.exports = Object.assign(fetch.bind(undefined), {
  default: fetch,
  Blob,
  File,
  FormData,
  Headers,
  Request,
  Response,
});
