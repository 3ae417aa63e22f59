// Conversations through page.jsx in Chromium. The page has another origin than the host.

import assert from 'node:assert/strict';
import { PICTURE } from './mock.mjs';
import { chatToken, GRAPH, here, library, listen, PATIENCE_MS, url } from './site.mjs';

const { buildSync } = await library('esbuild');
const { chromium } = (await library('playwright-core')).default;
const [script] = buildSync({
  entryPoints: [here('page.jsx')],
  nodePaths: [here('../../target/front-ends/node_modules')],
  bundle: true,
  format: 'esm',
  jsx: 'automatic',
  write: false,
}).outputFiles;
const HTML = `<!doctype html><meta charset="utf-8"><main></main><script type="module" src="/page.js"></script>
  <style>p { font-family: sans-serif; padding: 6px; background: #eee } .user { margin-left: 40%; background: #def }</style>`;
const address = await listen((request, response) => {
  const [type, body] = request.url === '/page.js' ? ['javascript', script.text] : ['html', HTML];
  response.setHeader('content-type', `text/${type}`).end(body);
});

export const browser = await chromium.launch({
  executablePath: '/usr/bin/chromium',
  args: ['--disable-gpu', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'],
});

// All conversations use one tab, because a new window takes seconds.
const page = await browser.newPage({ viewport: { width: 800, height: 300 } });
page.setDefaultTimeout(PATIENCE_MS);
const errors = [];
page.on('pageerror', (error) => errors.push(error));

export async function open(user, settings) {
  errors.length = 0;
  const query = new URLSearchParams({
    url,
    token: await chatToken(user),
    topic: 'support',
    ...settings,
  });
  await page.goto(`http://${address}/?${query}`);
  const shown = () => page.locator('p').allTextContents();
  const thinking = () => page.locator('p:last-of-type', { hasText: 'Thinking' }).waitFor();

  async function answer() {
    await page.waitForSelector('[aria-busy=false]');
    assert.deepEqual([await page.textContent('mark'), ...errors], ['']);
    return (await shown()).at(-1);
  }

  async function press(button, text = '', { picture, stop, waits = true } = {}) {
    await page.fill('[name=text]', text);
    if (picture)
      await page.setInputFiles('[name=file]', {
        name: 'a.png',
        mimeType: 'image/png',
        buffer: Buffer.from(PICTURE, 'base64'),
      });
    await page.click(`[value=${button}]`);
    if (stop) await thinking().then(() => page.click('[value=stop]'));
    return waits && answer();
  }

  return {
    page,
    shown,
    thinking,
    answer,
    ...Object.fromEntries(
      ['send', 'edit', 'regenerate', 'resume'].map((name) => [name, press.bind(null, name)]),
    ),
    async reload() {
      await page.reload();
      await page.waitForSelector('p');
      return answer();
    },
    async shoot(moment) {
      const { SHOTS } = process.env;
      if (SHOTS)
        await page.screenshot({
          path: `${SHOTS}/${GRAPH ?? 'role'}-${user}-${moment}.png`,
          fullPage: true,
        });
    },
  };
}
