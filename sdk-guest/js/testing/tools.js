// `manes:tools/tools` in a test. Mocks use values where the host uses JSON texts.

import { starting } from './started.js';
import { mocked } from './state.js';

export { finish } from './started.js';

const list = mocked('manes/tools', 'available');
const use = mocked('manes/tools', 'call');

export const available = () =>
  list().map(({ name, description = '', parameters = {} }) => ({
    name,
    description,
    parameters: JSON.stringify(parameters),
  }));

export function call(name, given) {
  const output = use(name, JSON.parse(given));
  if (typeof output === 'string') return { text: output };
  return { text: output.text ?? JSON.stringify(output.data), data: JSON.stringify(output.data) };
}

export const start = starting(call);
