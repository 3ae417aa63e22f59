// The commands in a workspace, the files that they have changed, and patches.
import { LitElement, html } from './vendor/lit.js';
import { download, get, isExported } from './api.js';
import { inert, parsed } from './value.js';
import { many, short } from './words.js';

/**
 * @typedef {{files: {path: string, change: string}[], changed: number}} Note
 * @typedef {{args: string[] | null, outcome: any, notes: {workspace?: Note} | null, record: number}} Call
 * @typedef {{command: string, output: string, exit_code: number | null, remarks: string[], end: string}} Ran
 */

/** A browser needs seconds for more coloured pieces, so the rest of a patch stays plain. */
const PIECES_MAX = 5000;
const FILES_MAX = 1000;
/** @type {Record<string, string>} */
const MARKS = { '+': 'added', '-': 'removed', ' ': '', '@': 'dim', '\\': 'dim' };

/** The sequences with which programs set colours, move the cursor and name the window (ECMA-48). */
// oxlint-disable-next-line no-control-regex
const ESCAPES = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b\n]*(?:\x07|\x1b\\)|[ -/]*[0-~])/g;

/** Output without escape codes. Text that a terminal would overwrite stays, in a line of its own. @param {string} output */
const plain = (output) => output.replace(ESCAPES, '').replace(/\r+\n?/g, '\n');

/** @param {{path: string, change: string}} file */
const fileLine = ({ change, path }) => html`<span class="dim">${inert(change).padEnd(7)}</span> ${inert(path).replaceAll('\n', '⟨U+000A⟩')}`;

/** The name of the workspace that has answered a call. @param {Call} call */
export const workspaceOf = ({ args, notes }) => notes?.workspace && args?.[0].split('/')[0];

/** The command of a call with its result. @param {Call} call @returns {Ran | null} */
export function commandOf(call) {
  const data = workspaceOf(call) && call.outcome?.ok?.data?.[0];
  if (!data) return null;
  const ran = parsed(data);
  return { ...ran, command: parsed(call.args?.[1]).command, end: ran.exit_code === null ? 'stopped' : `exit code ${ran.exit_code}` };
}

/** @param {Call} call */
export function terminal(call) {
  const ran = commandOf(call);
  return ran && html`<h3>Command</h3><pre class="shell">${inert(ran.command)}</pre>
    <h3>Output, <span class=${ran.exit_code === 0 ? '' : 'bad'}>${ran.end}</span></h3>
    ${ran.output ? html`<div class="output" tabindex="0"><pre class="shell">${inert(plain(ran.output))}</pre></div>` : html`<span class="nothing">none</span>`}
    ${ran.remarks.map((remark) => html`<p class="dim">${inert(remark)}</p>`)}`;
}

/** @param {string} flow @param {Call} call */
export function changedFiles(flow, call) {
  const { files = [], changed = 0 } = call.notes?.workspace ?? {};
  if (!changed) return '';
  return html`<h3>${many(changed, 'changed file')}</h3>
    <ul>${files.map((file) => html`<li class="text">${fileLine(file)}</li>`)}
      ${changed > files.length ? html`<li class="nothing">and ${changed - files.length} more</li>` : ''}</ul>
    ${isExported() ? '' : html`<manes-patch .path=${`flows/${flow}/patch?name=${workspaceOf(call)}&record=${call.record}`} .isFolded=${true}></manes-patch>`}`;
}

/** The patch of each workspace that a flow has used. @param {{flow: string, calls: Call[]}} view */
export function patches({ flow, calls }) {
  const latest = new Map(calls.filter(workspaceOf).map((call) => [workspaceOf(call), call.record]));
  return [...latest].map(([name, record]) => html`<p class="lead">All changes in <b>${inert(name)}</b> since its template.
      <code>manes workspace diff ${short(flow)} --name ${inert(name)}</code></p>
    <manes-patch .path=${`flows/${flow}/patch?name=${name}`} .change=${record} .file=${`${name}-${short(flow)}.patch`}></manes-patch>`);
}

/** @param {string} patch */
function coloured(patch) {
  /** @type {{kind: string, text: string}[]} */
  const pieces = [];
  let isHead = true;
  for (const line of patch.split('\n').slice(0, -1)) {
    isHead = line.startsWith('diff ') || (isHead && !line.startsWith('@'));
    const kind = pieces.length > PIECES_MAX ? '' : isHead ? 'file' : MARKS[line[0]];
    if (pieces.at(-1)?.kind !== kind) pieces.push({ kind, text: '' });
    pieces[pieces.length - 1].text += `${inert(line)}\n`;
  }
  return pieces.map(({ kind, text }) => html`<span class=${kind}>${text}</span>`);
}

class Patch extends LitElement {
  static properties = { path: {}, change: {}, file: {}, failure: { state: true }, isFolded: {}, content: { state: true } };

  constructor() {
    super();
    this.path = '';
    /** The name for a download. Without one, there is no list of files either. */
    this.file = '';
    this.failure = '';
    this.isFolded = false;
    this.requests = 0;
    /** @type {unknown} */
    this.content = null;
  }

  /** @returns {any} */
  createRenderRoot() { return this; }

  /** @param {Map<string, unknown>} changed */
  willUpdate(changed) {
    if (changed.has('path')) this.content = null;
    if (!this.isFolded && (changed.has('path') || changed.has('change'))) this.load();
  }

  async load() {
    const [path, request] = [this.path, ++this.requests];
    this.content ??= html`<p class="dim">Comparing…</p>`;
    const { error, left_out: notes, patch, files } = await get(path).catch((error) => ({ error }));
    if (path !== this.path || request !== this.requests) return;
    this.content = error ? html`<p class="bad">${inert(error.message)}</p>`
      : html`${notes.map((/** @type {string} */ note) => html`<p class="lines"><b>Note:</b> ${inert(note)}</p>`)}
        ${this.file && files.length ? this.overview(files) : ''}
        ${patch ? html`<pre>${coloured(patch)}</pre>` : html`<p class="dim">The patch is empty.</p>`}`;
  }

  /** @param {{path: string, change: string}[]} files */
  overview(files) {
    const line = (/** @type {typeof files[0]} */ file) => html`<li class="text"><button class="link" @click=${() => this.jump(file.path)}>${fileLine(file)}</button></li>`;
    return html`<p><b>${many(files.length, 'changed file')}</b> <button class="link" @click=${this.save}>Download the patch</button></p>
      <ul class="files">${files.slice(0, FILES_MAX).map(line)}
        ${files.length > FILES_MAX ? html`<li class="nothing">and ${files.length - FILES_MAX} more</li>` : ''}</ul>`;
  }

  /** @param {string} path */
  jump(path) {
    const head = `diff --git a/${path} b/${path}\n`;
    [...this.querySelectorAll('.file')].find((piece) => piece.textContent?.includes(head))?.scrollIntoView();
  }

  /** The text on the page lacks binary files and may be cut, so this asks for the whole patch. */
  async save() {
    const { error, patch } = await get(`${this.path}&whole=true`).catch((error) => ({ error }));
    this.failure = error?.message ?? '';
    if (!error) download(this.file, patch, 'text/x-diff');
  }

  /** @returns {any} */
  render() {
    return html`${this.failure && html`<p class="bad">${inert(this.failure)}</p>`}
      ${this.content ?? html`<button class="link" @click=${this.load}>Show the patch of this call</button>`}`;
  }
}

customElements.define('manes-patch', Patch);
