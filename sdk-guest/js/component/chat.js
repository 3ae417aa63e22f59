import { finish, start } from '../wit/manes/calls/model-calls.component.js';

export { ask, complete } from '../wit/manes/llm/chat.component.js';
export { finish, start };

export const startAsk = (model, prompt) =>
  start({ model, messages: [{ tag: 'user', val: prompt }], tools: [] });
