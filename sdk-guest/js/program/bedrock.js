// The binary frames that Bedrock's streams have in place of server-sent events.

export const TYPE = 'application/vnd.amazon.eventstream';
/** The type of a header whose value is a text. */
const TEXT = 7;

/** @type {(piece: string) => Uint8Array} Returns the frames for ConverseStream. */
export const events = (piece) =>
  Buffer.concat(read(piece).map(([kind, data]) => frame(kind, data)));

/** @type {(piece: string) => Uint8Array} Returns the frames for InvokeModelWithResponseStream, which wrap the events. */
export const chunks = (piece) =>
  Buffer.concat(
    read(piece).map(([, data]) =>
      frame('chunk', JSON.stringify({ bytes: Buffer.from(data).toString('base64') })),
    ),
  );

/** @type {(piece: string) => string[][]} */
const read = (piece) =>
  piece
    .split('\n\n')
    .filter(Boolean)
    .map((event) => event.slice('event: '.length).split('\ndata: '));

/** @type {(kind: string, data: string) => Uint8Array} */
function frame(kind, data) {
  const fields = {
    ':event-type': kind,
    ':content-type': 'application/json',
    ':message-type': 'event',
  };
  const headers = Object.entries(fields)
    .map(
      ([name, value]) =>
        String.fromCharCode(name.length) +
        name +
        String.fromCharCode(TEXT, 0, value.length) +
        value,
    )
    .join('');
  const bytes = Buffer.concat([Buffer.alloc(12), Buffer.from(headers + data), Buffer.alloc(4)]);
  bytes.writeUInt32BE(bytes.length, 0);
  bytes.writeUInt32BE(headers.length, 4);
  for (const end of [8, bytes.length - 4]) bytes.writeUInt32BE(crc32(bytes.subarray(0, end)), end);
  return bytes;
}

/** @param {Uint8Array} bytes */
function crc32(bytes) {
  let sum = ~0;
  for (const byte of bytes) {
    sum ^= byte;
    for (let bit = 0; bit < 8; bit += 1) sum = (sum >>> 1) ^ (sum & 1 ? 0xedb88320 : 0);
  }
  return ~sum >>> 0;
}
