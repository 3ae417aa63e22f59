// The exports of a component. The entry module that `manes build` writes calls `exportAgent`,
// `exportToolbox`, or `exportEffects` and `exportInterface`.

import './globals.js'; // first, because the modules of the author may use them while they are loaded
import { dispatch } from '../dispatch.js';
import { failure, isFailure } from '../errors.js';
import { printTrace } from '../stacks.js';
import { outputOf } from '../toolbox.js';
import { exported } from './calls.js';
import { received, sent } from './events.js';
import { run } from './loop.js';

/** Returns the export `manes:agent/handler` for the module of an author. */
export function exportAgent({ default: agent }) {
  if (!agent?.handlers)
    throw new TypeError('the module has no agent; end it with: export default agent;');
  const { name, version, summary, publishes, handlers } = agent;
  const subscribes = handlers.map(({ topic }) => topic);
  return {
    describe: () => ({ name, version, summary, subscribes, publishes, needs: [], labels: [] }),
    handle(event) {
      try {
        return run(() => dispatch(agent, received(event))).map(sent);
      } catch (error) {
        if (error instanceof Error && !isFailure(error)) printTrace(error);
        throw failure(error);
      }
    },
  };
}

/** Returns the export `manes:agent/capability` for the effects that an author declares. */
export const exportEffects = (effects = {}) => ({ effects: () => Object.entries(effects) });

/**
 * Returns the exports `manes:agent/capability` and `manes:tools/toolbox` for the module of an
 * author.
 */
export function exportToolbox({ default: toolbox }) {
  if (!toolbox?.tools) {
    throw new TypeError(
      'the module has no toolbox; end it with `export default toolbox;`, ' +
        'or declare the interface of a capability in the folder wit',
    );
  }
  const { tools } = toolbox;
  return {
    capability: exportEffects(
      Object.fromEntries(tools.map(({ name, effect }) => [`toolbox.${name}`, effect])),
    ),
    toolbox: {
      listTools: () =>
        tools.map(({ name, description, parameters }) => ({
          name,
          description,
          parameters: JSON.stringify(parameters),
        })),
      callTool(name, given, key) {
        if (!tools.some((tool) => tool.name === name))
          throw { tag: 'unavailable', val: `there is no tool ${name}` };
        try {
          return outputOf(run(() => toolbox.call(name, JSON.parse(given), key)));
        } catch (error) {
          if (error instanceof Error && !isFailure(error)) printTrace(error);
          const { val } = failure(error);
          throw { tag: 'failed', val: val.reason ?? val };
        }
      },
    },
  };
}

/** Returns the export of one interface: the functions of the author, which can be async. */
export function exportInterface(name, types, functions) {
  if (!functions) {
    throw new TypeError(
      `the module does not implement ${name}; add: export const ${name} = { … };`,
    );
  }
  const classes = Object.entries(functions).filter(([, value]) => isClass(value));
  const calls = Object.entries(types).map(([key, signature]) => {
    if (typeof functions[key] !== 'function')
      throw new TypeError(`the module does not implement ${name}.${key}, which wit declares`);
    const call = (...given) => {
      try {
        return run(() => functions[key](...given));
      } catch (error) {
        if (signature.canFail || !(error instanceof Error)) throw error;
        // The engine traps now. The host shows a thrown text in place of the engine's own message.
        printTrace(error);
        const { val } = failure(error);
        throw val.reason ?? val;
      }
    };
    return [key, exported(`${name}.${key}`, signature, call)];
  });
  return Object.fromEntries([...classes, ...calls]);
}

/** Classes implement resources, and stay as they are. */
const isClass = (value) => /^class\b/.test(String(value));
