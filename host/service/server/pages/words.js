// Numbers, times and names as text.

export const short = (id) => id.slice(0, 8);
export const count = (number) => number.toLocaleString('en').replaceAll(',', '\u202f');
export const many = (number, one, more = `${one}s`) => `${count(number)} ${number === 1 ? one : more}`;
export const size = (bytes) => (bytes < 1024 ? `${bytes} B` : `${(bytes / 1024).toFixed(1)} KB`);

/** An amount in millionths of a dollar. */
export const money = (cost) => `$${(cost / 1e6).toFixed(cost && cost < 1_000_000 ? 4 : 2)}`;

/** The share of a model's input that came from a cache. @param {number} cached @param {number} input @returns {string} */
export const cachedShare = (cached, input) => `${Math.floor((Number(cached) * 100) / Number(input))} % of the input cached`;

/** A duration in nanoseconds. */
export function duration(ns) {
  const ms = ns / 1e6;
  if (ms >= 7_200_000) return `${(ms / 3_600_000).toFixed(1)} h`;
  if (ms >= 60_000) return `${(ms / 60_000).toFixed(1)} min`;
  if (ms >= 1000) return `${(ms / 1000).toFixed(2)} s`;
  return `${ms.toFixed(ms < 10 ? 2 : 1)} ms`;
}

const today = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const earlier = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', hour: '2-digit', minute: '2-digit' });

/** The local time of an RFC 3339 date. Days before today are shown. */
export function clock(text) {
  const date = new Date(text);
  return (date.toDateString() === new Date().toDateString() ? today : earlier).format(date);
}

/** The text of an event that people recognise: a question, an address, or the beginning of the data. */
export function headline(data) {
  if (data === null || data === undefined) return 'binary data';
  try {
    const value = JSON.parse(data);
    if (typeof value === 'string' && value) return value;
    const named = value?.question ?? value?.subject ?? value?.title ?? value?.url ?? value?.text ?? value?.name;
    return typeof named === 'string' && named ? named : data;
  } catch {
    // The list has only the beginning of long data.
    return /"(?:question|subject|title|url|text|name)"\s*:\s*"([^"\\]+)/.exec(data)?.[1] ?? data;
  }
}
