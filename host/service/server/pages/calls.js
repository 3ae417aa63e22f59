// Recorded calls in the words of people: a tool by its name, and a question to a model as a conversation.
import { html } from './vendor/lit.js';
import { brief, inert, value } from './value.js';
import { cachedShare, count } from './words.js';
import { commandOf } from './workspace.js';

/** `wasi:io/streams@0.2#[method]input-stream.read` as the interface and the usual name of the function. */
export function functionName(text) {
  const [interfaceName, name] = text.split('#');
  const kind = /^\[(.+?)\]/.exec(name)?.[1];
  const plain = name.replace(/^\[.+?\]/, '');
  const prefix = { constructor: 'new ', 'resource-drop': 'drop ' }[kind] ?? '';
  return { interfaceName, name: prefix + plain };
}

export const isModel = (call) => call.function.startsWith('manes:llm/chat@');
export const isLog = (call) => call.function.startsWith('manes:agent/log@') && Boolean(call.args);
const isTool = (call) => call.function.startsWith('manes:tools/tools@') && call.function.endsWith('#call') && Boolean(call.args);

/** What a call may do, as a CSS class. */
export function callKind(call) {
  if (call.denied) return 'denied';
  return isModel(call) ? 'model' : call.effect;
}

/** The tool or model of a call, or its function. */
export function callName(call) {
  if (isTool(call)) return String(call.args[0]);
  if (isLog(call)) return 'log';
  return isModel(call) ? 'model' : functionName(call.function).name;
}

/** The number of a call, as the commands print it: `3`, and `3.1` for a call of a capability. */
export const callNumber = ({ call, parent }) => (parent === null ? String(call) : `${parent}.${call}`);

const resultOf = ({ outcome }) => (outcome && typeof outcome === 'object' && 'ok' in outcome ? outcome.ok : outcome);

/** The arguments and the result of a call, each in one line. */
export function callSummary(call) {
  const { args, status } = call;
  const result = resultOf(call);
  const isTelling = (data) => data !== null && data !== undefined && data.length !== 0;
  if (isModel(call) && args?.[0]?.messages) {
    const [last] = Object.values(args[0].messages.at(-1) ?? {});
    const { text, calls = [] } = result?.turn ?? {};
    const answer = text || calls.map((tool) => `${tool.name} ${tool.arguments}`).join('  ') || call.outcome;
    return { asked: brief(last?.text ?? last, 30), answered: status === 'open' ? 'waiting…' : brief(answer, 70) };
  }
  if (call.said) return { asked: '', answered: brief(call.said.text || call.said.tools.join('  '), 70) };
  const ran = commandOf(call);
  if (ran) return { asked: brief(ran.command, 30), answered: ran.end, hasFailed: ran.exit_code !== 0 };
  const shown = (isTool(call) ? args.slice(1) : args ?? []).filter((arg) => isTelling(arg) && !arg['@']);
  const answered = status === 'open' ? 'running…' : isTelling(result) ? brief((isTool(call) && result.text) || result, 70) : '';
  return { asked: shown.map((arg) => brief(arg, 44)).join('  '), answered };
}

const ROLES = { system: 'Instructions', user: 'Request', assistant: 'Model', tool: 'Tool' };

function said(role, text, calls = []) {
  return html`<li class=${role}><b>${ROLES[role] ?? role}</b><div>
    ${text ? html`<p class="text">${inert(text)}</p>` : ''}
    ${calls.map((tool) => typeof tool === 'string' ? html`<p class="nothing">${inert(tool)}</p>` : html`<p class="text"><span class="handle">${inert(tool.name)}</span> ${brief(tool.arguments, 2000)}</p>`)}</div></li>`;
}

function message(data) {
  // The record names earlier messages only by their number.
  if (typeof data === 'string') return html`<li class="before"><b></b><div class="nothing">${inert(data)}</div></li>`;
  const [role, content] = Object.entries(data)[0];
  return typeof content === 'string' ? said(role, content) : said(role, content.text, content.calls);
}

/** The conversation with a model, its answer first. `null` for other calls. */
export function conversation(call) {
  const [request] = call.args ?? [];
  if (call.said) {
    return html`<h3>Answer</h3><ol class="talk">${said('assistant', call.said.text, call.said.tools.map((name) => ({ name, arguments: '' })))}</ol>
      <h3>Request</h3>${value(request)}
      <details><summary>The answer in the provider's format</summary>${value(resultOf(call))}</details>`;
  }
  if (!isModel(call) || !Array.isArray(request?.messages)) return null;
  const { messages, ...settings } = request;
  const { turn, usage } = resultOf(call) ?? {};
  const given = Object.fromEntries(Object.entries(settings).filter(([, setting]) => setting !== null && setting !== ''));
  const cost = [usage?.cost].flat()[0];
  const used = usage && `${count(usage.input)} tokens read, ${count(usage.output)} written${cost ? `, $${(Number(cost) / 1e6).toFixed(4)}` : ''}`;
  return html`<h3>Answer</h3>
    ${turn ? html`<ol class="talk">${said('assistant', turn.text, turn.calls)}</ol>` : value(call.status === 'open' ? 'The model has not answered yet.' : call.outcome)}
    ${used ? html`<p class="dim">${used}${usage.cached ? `, ${cachedShare(usage.cached, usage.input)}` : ''}</p>` : ''}
    <h3>Conversation</h3><ol class="talk">${messages.map(message)}</ol>
    <details><summary>Tools and settings</summary>${value(given)}</details>`;
}
