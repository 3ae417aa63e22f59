// Converts the result of a tool by the rules of `host/capabilities/mcp/src/result.rs`. A component cannot return pictures.

/** A longer text in Base64 is binary data, and no word or token. */
const TOKEN_CHARS_MAX = 8192;
/** The structured result keeps its binary data if the whole result fits well into the default `call_kib`. */
const RESULT_CHARS_MAX = 3 << 20;

/** @param {string} text Returns undefined if it is no JSON. */
export function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** @type {(result: { content?: unknown, structuredContent?: unknown }) => { text: string, data: string | null }} */
export function outputOf({ content = [], structuredContent }) {
  if (!Array.isArray(content)) throw new Error('the `content` of the result is not a list');
  const texts = content.map(textOf);
  let text = texts.join('\n').toWellFormed();
  if (structuredContent == null) return { text, data: null };

  const data = JSON.stringify(structuredContent);
  const short = withoutBinary(structuredContent);
  // A server need not repeat the data as text, and many write only a sentence beside it. A text that is JSON stays so.
  if (
    parsed(text) === undefined &&
    (!text.trim() || !isIn(short, [...texts, ...texts.map(parsed)]))
  )
    text = `${text}\n${JSON.stringify(short)}`.trimStart();
  return {
    text,
    data: text.length + data.length < RESULT_CHARS_MAX ? data : JSON.stringify(short),
  };
}

/** @type {(block: any) => string} */
function textOf(block) {
  switch (block?.type) {
    case 'text':
      return block.text;
    case 'image':
    case 'audio':
      return note(block.data, block.mimeType);
    case 'resource': {
      const { uri, text, blob, mimeType } = block.resource;
      return blob === undefined ? `${uri}:\n${text}` : note(blob, mimeType);
    }
    default:
      return JSON.stringify(block);
  }
}

/** @type {(base64: string, label?: string) => string} */
function note(base64, label) {
  const { length } = base64.replaceAll('\r', '').replaceAll('\n', '').replaceAll('=', '');
  return `(${Math.floor((length * 3) / 4)} bytes of ${label ?? 'binary data'} are left out)`;
}

/** @type {(value: unknown) => boolean} */
const hasParts = (value) => typeof value === 'object' && value !== null;

/** @type {(value: unknown) => boolean} */
const isBinary = (value) =>
  typeof value === 'string' && value.length > TOKEN_CHARS_MAX && !/[^A-Za-z\d+/=]/.test(value);

/** @type {(value: any) => unknown} */
function withoutBinary(value) {
  if (Array.isArray(value)) return value.map(withoutBinary);
  if (!hasParts(value)) return value;
  const fields = Object.entries(value).map(([key, field]) => [
    key,
    isBinary(field) ? note(field, value.mimeType) : withoutBinary(field),
  ]);
  return Object.fromEntries(fields);
}

/** @type {(value: any, blocks: unknown[]) => boolean} Whether the blocks have all parts of a value. */
const isIn = (value, blocks) =>
  blocks.some((block) => isEqual(value, block)) ||
  (hasParts(value) && Object.values(value).every((part) => isIn(part, blocks)));

/** @type {(one: any, other: any) => boolean} */
const isEqual = (one, other) =>
  hasParts(one) && hasParts(other)
    ? Object.keys({ ...one, ...other }).every((key) => isEqual(one[key], other[key]))
    : one === other;
