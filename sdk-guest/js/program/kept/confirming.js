// Recognises a script's own question for yes or no, such as "Run this command? [y/N]".

const CHOICES = /\b(y|yes) ?(?:\/|\bor\b) ?(n|no)\b/i;
/** Such a question comes after the answer, which must not wait for it. */
const OF_NEXT_TURN =
  /\b(another|anything else|chatting|(ask|play) again|more questions|to (exit|quit))\b/i;

/** @type {(shown: string) => string[] | undefined} Returns the words for yes and no, if the last line asks for them. */
export function choicesIn(shown) {
  const line = shown.split('\n').findLast((each) => /[^\s:>]/.test(each)) ?? '';
  return OF_NEXT_TURN.test(line) ? undefined : line.toLowerCase().match(CHOICES)?.slice(1);
}
