// What a comparison has found in a turn, in the words of `manes eval`.

/**
 * @typedef {{answer: string, error: string | null, denials: string[], tokens: number, cost: number, model_ms: number}} Outcome
 * @typedef {{target: string, approval: boolean, change: string, before: unknown, after: unknown, fields: string[], reworded: string[]}} Action
 * @typedef {{flow: string, message: string, verdict: string, stopped: string | null, actions: Action[], before: Outcome, after: Outcome,
 *   judged: string | null, reason: string | null, again: string | null}} Compared
 */

/** The most important verdict comes first. @type {Record<string, string>} */
export const VERDICTS = { acted: 'acted differently', answered: 'answered differently', unjudged: 'could not be judged', same: 'did the same' };

/** The host keeps only the verdicts of an erased turn. @param {Compared} turn */
export const isErased = ({ actions, after, before, message }) => message === '(erased)' && !actions.length && !before.answer && !after.answer;

/** Stores and checkpointers use the memory without naming it, so its functions get a familiar word. @param {string} target */
const familiar = (target) => target.replace('manes:memory/memory#', "the memory's ");

/** @param {Action} action */
function actionFinding({ approval, change, fields, target }) {
  const what = `${approval ? 'asked people about' : 'called'} ${familiar(target)}`;
  return { changed: `${what} with another ${fields.join(', ')}`, new: `newly ${what}`, missing: `no longer ${what}` }[change];
}

/** @type {Record<string, (turn: Compared) => (string | false | null | undefined)[]>} */
const SUBJECTS = {
  Actions: ({ actions }) => actions.map(actionFinding),
  Answers: ({ after, before, judged, reason, stopped }) => [
    !stopped && after.answer !== before.answer && 'got another answer',
    after.error && !before.error && 'newly failed',
    !stopped && before.error && !after.error && 'no longer failed',
    judged ? `judged ${judged}` : reason && 'got no verdict',
  ],
  Denials: ({ after, before, stopped }) => [
    ...after.denials.map((target) => !before.denials.includes(target) && `newly met a denial of ${target}`),
    ...before.denials.map((target) => !stopped && !after.denials.includes(target) && `no longer met a denial of ${target}`),
  ],
  'Stopped early': ({ stopped }) => [stopped],
  Erased: (turn) => [isErased(turn) && 'have only their verdict left, and count in no other list'],
  'Free text, which does not count': ({ actions }) => actions.map(({ approval, reworded, target }) => !approval && reworded.length > 0 && `reworded ${reworded.join(', ')} of ${familiar(target)}`),
};

/** Each subject with its findings and their turns, the most frequent finding first. @param {Compared[]} turns */
export function findings(turns) {
  return Object.entries(SUBJECTS).map(([subject, find]) => {
    /** @type {Map<string, Set<Compared>>} */
    const found = new Map();
    for (const turn of turns) {
      for (const text of find(turn)) if (text) found.set(text, (found.get(text) ?? new Set()).add(turn));
    }
    return { subject, found: [...found].sort(([, one], [, other]) => other.size - one.size) };
  });
}
