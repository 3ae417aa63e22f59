// A chart over time: stacked bars for amounts, and dots for averages, which cannot be added up.
import { html, svg } from './vendor/lit.js';

/**
 * @typedef {{name: string, colour: string, values: number[]}} Line
 * @typedef {{title: string, summary: string, isAverage: boolean, lines: Line[], labels: string[], text: (value: number) => string}} Chart
 */

const [WIDTH, HEIGHT, GAP] = [420, 120, 0.18];

/** A round number that is at least `value`. @param {number} value */
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 3, 4, 5, 6, 8].find((factor) => factor * unit >= value) ?? 10);
}

/** @param {Chart} chart */
export function chart({ title, summary, isAverage, lines, labels, text }) {
  /** @param {number} step @param {number} count */
  const stacked = (step, count) => lines.slice(0, count).reduce((sum, line) => sum + line.values[step], 0);
  const heights = isAverage ? lines.flatMap((line) => line.values) : labels.map((_, step) => stacked(step, lines.length));
  const highest = Math.max(0, ...heights);
  const top = highest ? roundUp(highest) : 1;
  const width = WIDTH / labels.length;
  /** @param {number} value */
  const y = (value) => HEIGHT * (1 - value / top);
  /** @param {Line} line @param {number} place */
  const marks = ({ name, colour, values }, place) => values.map((value, step) => {
    if (!value) return '';
    const tip = svg`<title>${labels[step]}, ${name}: ${text(value)}</title>`;
    return isAverage
      ? svg`<circle class=${colour} cx=${(step + 0.5) * width} cy=${y(value)} r="3.5">${tip}</circle>`
      : svg`<rect class=${colour} x=${(step + GAP / 2) * width} y=${y(stacked(step, place + 1))} width=${width * (1 - GAP)} height=${HEIGHT - y(value)}>${tip}</rect>`;
  });
  return html`<figure class="chart"><figcaption><span>${title}</span> <b>${summary}</b></figcaption>
    <p class="scale">${highest ? text(top) : 'nothing in this period'}</p>
    <svg viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label="${title} over time: ${summary}">
      <path d="M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}"></path>${lines.map(marks)}</svg>
    <p class="scale"><span>${labels[0]}</span><span>${labels[labels.length >> 1]}</span><span>${labels.at(-1)}</span></p></figure>`;
}
