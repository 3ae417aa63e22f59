// Run in this folder: node --test

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { CallError } from '../../../../sdk-guest/js/index.js';
import { mock } from '../../../../sdk-guest/js/testing.js';
import { logs } from '../../../../sdk-guest/js/testing/state.js';

// Node has the data of locales, so it is the reference.
const AS_IN_NODE = [
  '[0, 1.005, -1234567.8915, 999.9996, 1e-7, 12345678901234567890n, NaN, -Infinity].toLocaleString("en-US")',
  '[5, 1.005, 1234.5].toLocaleString("en", { minimumFractionDigits: 2, maximumFractionDigits: 2 })',
  '[0, 432e5, 1782873e6, NaN].map((ms) => new Date(ms)).toLocaleString("en", { timeZone: "UTC" }).replace(/\\s/g, " ")',
  `const all = [...'áàăâǎåäőãȧçąāÄÉñ–—£€', ...Array.from({ length: 95 }, (_, n) => String.fromCharCode(32 + n))];
   all.flatMap((a) => [a, a + 'b', 'A' + a, 'ä' + a]).sort((a, b) => a.localeCompare(b, 'en')).join()`,
  ...['{}', '{ numeric: true }', ...['base', 'accent', 'case'].map((name) => `{ sensitivity: '${name}' }`)].map(
    (options) => `'Straße Strasse Strand Søren Soren soren Sven O’Brien Oakes Łukasz Lutz Ærø Adam Þór Yıldız Nguyễn Ștefan \
      Đorđe Яна Йосип Ия анна Ωμέγα 王 李 a10 a2'.split(/ +/).sort((a, b) => a.localeCompare(b, 'en', ${options})).join()`,
  ),
  `const [a, b] = JSON.parse('[33.3333333333333333,33.3333333333333333]'); [a === b, typeof a, a.toFixed(2), a * 3].join()`,
  `JSON.stringify(JSON.parse('{"a":1.5e17,"b":-1.23456789012e17}'))`,
].map((code) => [code, runInNewContext(code)]);

// This folder is no project, so Node cannot find the package `manes` by its name.
const sdk = new URL('../../../../sdk-guest/js', import.meta.url);
const source = readFileSync(new URL('javascript.js', import.meta.url), 'utf8')
  .replace(/from 'manes(\/\w+)?'/g, (_, module = '/index') => `from "${sdk}${module}.js"`)
  .replaceAll("from './", `from '${new URL('.', import.meta.url)}`);
const { default: toolbox } = await import(`data:text/javascript,${encodeURIComponent(source)}`);
const printed = () => logs.splice(0).reduce((all, { message }) => all + message, '');

/** Puts the output before the result, as the host does. */
async function run(code) {
  try {
    const result = await toolbox.call('javascript', { code });
    return (printed() + result).trimEnd();
  } catch (error) {
    error.message = printed() + error.message;
    throw error;
  }
}

const LONG = `long/${'x'.repeat(70)}`;
const GRANTED = ['shop/echo', 'my-shop/get.order', 'a/same', 'b/same', LONG];
const ID = '7123456789012345678';
const RESULTS = [
  ['Number("1500000000000000000") / 1e18', '1.5'],
  ...AS_IN_NODE,
  [`tools.echo(tools.echo({ id: -${ID}, text: '${ID}' }))`, `{"id":-${ID},"text":"${ID}"}`],
  [`JSON.parse('[${ID}]')[0] === ${ID}`, 'true'],
  [`JSON.stringify(JSON.parse('[${ID}.25,0.10000000000000001,1e999]'))`, `[${ID}.25,0.1,1e999]`],
  [`JSON.stringify({ a: ${ID}, b: 1 }, ['a'])`, `{"a":${ID}}`],
  ['tools.echo({ a: new Set([6.022e23]), b: new Map([[1, 0.1 + 0.2]]) })', '{"a":[6.022e+23],"b":{"1":0.30000000000000004}}'],
  ['tools.echo({ a: 1e18, b: 33.3333333333333333 })', '{"a":1000000000000000000,"b":33.333333333333336}'],
  ['BigInt(-1.23456789012e17)', '-123456789012000000'],
  ['2 ** 64', '1.8446744073709552e+19 [may be rounded; use BigInt]'],
  ['const b = 2n; [7n / b, BigInt(1e30) === 10n ** 30n]', '[3,true]'],
  ['let a = 8, b = [2]; a /= b[0] + 2; `${a / b?.[0] ** 2} ${a / -1e-1} ${.5 / await a}`', '0.5 -20 0.25'],
  ['if (1) {}\n/a/.test("a") && print(1..toFixed(1))', '1.0'],
  ["process.stdout.write('a')\n1 + 1", 'a\n2'],
  ['let [x] = [1]', '(no output; log what you need)'],
  ['```js\nconst x = 2; x * 3; // six\n```', '6'],
  ['if (true) return 1\n2', '1'],
  ['let n = 0\nfor (const x of [1, 2]) { n += x }\n({ n })', '{"n":3}'],
  ["for (const x of [1, 2])\n  console.log('%d!', x)", '1!\n2!'],
  ["const a = 1\n{ a, b: [NaN, 2n, new Map([[1, new Set('x')]])] }", '{"a":1,"b":[NaN,2,{1:["x"]}]}'],
  ['if (require.main === module) { print(1); process.exit(0) }\nprint(2)', '1'],
  ['tools.shop.echo({ n: 1 }).n + (await tools.shop__echo({ n: 2 })).n', '3'],
  ['await Promise.all([1, 2].map(async n => (await tools.echo({ n })).n))', '[1,2]'],
  ['tools.bank__pay().catch((error) => error instanceof ToolError && error.code)', 'denied'],
  ['const f = async () => { throw 1 }\ntry { await f() } catch (error) { print(error) }', '1'],
  ['const f = async x => x ? await x : 0\nawait f(1)\nawait f(2) * await f(3) / 2', '3'],
  ['class A { n = 1; f = async () => this.n; async g() { return await this.f() } }\nnew A().g()', '1'],
  ['(async function () { return await arguments[0] })(7)', '7'],
  ["/await [/'(]/.source + ' async ' + `await ${await 1}${`${{ await: 2 }.await}`}`", "await [/'(] async await 12"],
  ['[9e6, 1e6].forEach(async (ms) => print(await new Promise((f) => setTimeout(f, ms, ms / 1e6))))', '1\n9'],
  ['let n = 0; const id = setInterval(() => (++n > 2 ? clearInterval(id) : print(n)), 9e6)', '1\n2'],
  [
    'async function* f(n) { yield await n; yield* f(n + 1) }\nfor await (const n of f(1)) if (n > 2) break; else print(n)',
    '1\n2',
  ],
  ['a: for await (const n of [1, Promise.resolve(2)]) { print(n); continue a }', '1\n2'],
];
const ERRORS = [
  ...[`Number(${ID})`, `parseInt('${ID}')`, `JSON.parse('${ID}.25') + 1`].map((code) => [code, /too many digits/]),
  ...[`tools.echo({ id: +'${ID}' })`, `tools.echo({ n: 123456789012345.01 })`].map((code) => [code, /lost digits/]),
  ...['`${3 ** 40}`', 'String(3 ** 40)', 'BigInt(3 ** 40)', '(3 ** 40).toFixed()'].map((code) => [code, /lost digits/]),
  [`${ID} / 1000000000000000000`, /drops the fraction/],
  ['"is " + 2 * 3 ** 40 + "."', /lost digits/],
  ['tools.echo({ n: 0 / 0 })', /the argument n is NaN/],
  ['process.env.TZ = "Asia/Tokyo"', /no time zone/],
  ['new Date().toLocaleDateString("en", { weekday: "long" })', /option weekday/],
  ['[1.5].toLocaleString("de")', /not de/],
  ['"i".toLocaleUpperCase("tr")', /not tr/],
  ['"a".localeCompare("A", undefined, { caseFirst: "upper" })', /option caseFirst/],
  ['"ø".localeCompare("z", "da")', /not da/],
  ['print(1)\nasync function f() {\n  await 1; null.x\n}\nf(); 2', /^1\nTypeError: .*\n {2}line 3: await 1; null.x$/],
  ['await tools.bank.pay()', /^ToolError: bank\/pay: denied: no grant\n {2}line 1/],
  ['tools.same()', /several tools; you have tools\["a\/same"\], tools\["b\/same"\]\n/],
  ['tools.echo(1)', /name the arguments/],
  ['import fs from "fs"', /no modules/],
  ['const f = async () => { await g(', /^SyntaxError/],
  ['throw { n: 1 }', /^Uncaught {"n":1}$/],
  ['await new Promise(() => {})', /nothing resolves/],
];

let listings = 0;
mock('manes/tools', {
  available() {
    listings += 1;
    return GRANTED.map((name) => ({ name }));
  },
  call(name, given) {
    if (!GRANTED.includes(name)) throw new CallError('denied', 'no grant');
    return { text: name === 'shop/echo' ? JSON.stringify(given) : name, data: given.data };
  },
});

for (const [code, expected] of RESULTS) test(code, async () => assert.equal(await run(code), expected));
for (const [code, message] of ERRORS) test(code, () => assert.rejects(run(code), { name: 'Reject', message }));

test('no native async function is left, which Node would run but the engine would not', async () => {
  const forms = 'async x => x, async function* () {}, { async f() {} }.f, { async *[0]() {} }[0]';
  assert.equal(await run(`new Set([${forms}].map((f) => f.constructor.name))`), '["Function"]');
});

test('tools are listed once, and only to find a name', async () => {
  listings = 0;
  assert.equal(await run('tools["a/same"]({ data: [1] })'), '[1]');
  assert.equal(listings, 0);
  const code = `print(tools.my_shop__get_order(), tools.long__${'x'.repeat(49)}_0123abcd())`;
  assert.equal(await run(code), `my-shop/get.order ${LONG}`);
  assert.equal(listings, 1);
});
