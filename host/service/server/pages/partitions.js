// What the pages add for a service with several partitions.
import { html } from './vendor/lit.js';
import { isDivided, store } from './api.js';
import { go, here } from './address.js';
import { short } from './words.js';

/** @type {() => {partition: number, partitions: number}} */
const host = () => /** @type {never} */ (store.host);

/** An id for an address. Only a whole id can be found while a partition is away. @param {string} id */
export const linked = (id) => (isDivided() ? id : short(id));

/** Names the partitions that the lists lack. */
export function missingBanner() {
  const numbers = [...store.missing].sort((one, other) => one - other).map(String);
  if (!numbers.length) return '';
  const [subject, verb, whose] = numbers.length > 1 ? ['Partitions', 'do', 'their'] : ['Partition', 'does', 'its'];
  return html`<p class="fault missing" role="alert"><b>${subject} ${new Intl.ListFormat('en-GB').format(numbers)} ${verb} not answer.</b>
    The flows, questions and costs of ${whose} users are missing or out of date.</p>`;
}

/** The partition in the address, or else that of the host. `null` without partitions. */
export const chosenPartition = () => (isDivided() ? here().query.get('partition') ?? String(host().partition) : null);

/** The options of a request about the ledger of one partition. */
export const ofChosenPartition = () => (isDivided() ? { headers: { 'Manes-Partition': chosenPartition() } } : {});

/** A field that chooses a partition. It changes the address. */
export function partitionField() {
  if (!isDivided()) return '';
  /** @param {Event & {target: HTMLSelectElement}} event */
  const change = (event) => go(here().view, '', { partition: event.target.value }, true);
  const options = Array.from({ length: host().partitions }, (_, number) => html`<option .selected=${String(number) === chosenPartition()}>${number}</option>`);
  return html`<div class="filters"><div class="days"><label>Partition <select name="partition" @change=${change}>${options}</select></label></div></div>`;
}
