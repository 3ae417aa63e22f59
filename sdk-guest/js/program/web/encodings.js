// `Content-Encoding`. No request asks for compression, but object stores send a file as it was stored.

import { absence } from '../absent.js';
import { damaged, inflate } from './inflate.js';

const [CHECKSUM, EXTRA, NAME, COMMENT] = [2, 4, 8, 16];

/** @type {(bytes: Uint8Array) => Uint8Array} The format can have several members (RFC 1952). */
function gunzip(bytes) {
  const members = [];
  while (bytes[0] === 0x1f && bytes[1] === 0x8b) {
    const flags = bytes[3];
    let at = flags & EXTRA ? 12 + bytes[10] + bytes[11] * 256 : 10;
    for (const text of [NAME, COMMENT]) if (flags & text) at = bytes.indexOf(0, at) + 1;
    const [content, rest] = inflate(bytes.subarray(flags & CHECKSUM ? at + 2 : at));
    if (rest.length < 8 || Buffer.from(rest.subarray(4, 8)).readUInt32LE(0) !== content.length)
      throw damaged();
    members.push(content);
    bytes = rest.subarray(8);
  }
  if (members.length === 0) throw damaged();
  return Buffer.concat(members);
}

/** @type {(body: Uint8Array, headers: string[][]) => Uint8Array} As in Node, an unknown encoding changes nothing. */
export function decoded(body, headers) {
  const names = headers.flatMap(([name, value]) =>
    name === 'content-encoding' && body.length > 0 ? value.toLowerCase().split(/\s*,\s*/) : [],
  );
  return names.reduceRight((bytes, name) => {
    if (name === 'gzip' || name === 'x-gzip') return gunzip(bytes);
    // Some servers leave out the header of zlib.
    if (name === 'deflate') return inflate(bytes.subarray(bytes[0] % 16 === 8 ? 2 : 0))[0];
    if (name === 'br' || name === 'zstd')
      throw absence(`the sandbox cannot decode a response that is compressed with ${name}`);
    return bytes;
  }, body);
}
