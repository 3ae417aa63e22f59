// `manes:llm/chat` in a test. A mock of `complete` returns only the text and the calls.

import { starting } from './started.js';
import { mocked } from './state.js';

export { finish } from './started.js';

export const ask = mocked('manes/models', 'ask');

const answer = mocked('manes/models', 'complete');

export function complete(request) {
  const { text = '', calls = [] } = answer(request);
  const turn = {
    text,
    calls: calls.map((call, index) => ({
      id: `call-${index}`,
      ...call,
      arguments: JSON.stringify(call.arguments ?? {}),
    })),
    state: '',
  };
  const usage = { input: 0, cached: 0, output: 0, cost: null };
  return { turn, stop: calls.length > 0 ? 'calls' : 'done', model: 'mock', usage };
}

export const start = starting(complete);
export const startAsk = starting((...given) => ({ turn: { text: ask(...given) }, stop: 'done' }));
