// The form with which a person signs in at the front door.
import { html } from './vendor/lit.js';
import { useToken } from './api.js';

/** @param {SubmitEvent & {target: HTMLFormElement}} event */
function submit(event) {
  event.preventDefault();
  const form = new FormData(event.target);
  useToken(String(form.get('token')).trim(), form.has('keep'));
}

/** @param {string} problem Why the last token does not count. Empty if there was none. */
export const signInForm = (problem) => html`<main class="sign-in"><form @submit=${submit}><h1>Sign in to Manes</h1>
  ${problem ? html`<p class="bad" role="alert">${problem}</p>` : ''}
  <input hidden autocomplete="username" value="manes">
  <label>Your token <input name="token" type="password" autocomplete="current-password" pattern="\\s*manes_[0-9a-f]+\\s*" title="A token begins with manes_" required></label>
  <label class="check"><input name="keep" type="checkbox"> Stay signed in on this device</label>
  <button class="act main">Sign in</button>
  <p class="dim">The operator of this host gives you a token, with <code>manes token create</code>.</p></form></main>`;
