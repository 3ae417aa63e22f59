import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bindings, exportedInterfaces } from '../build/bindings.js';

test('an interface gets types, imports and mocks', () => {
  const resolve = {
    worlds: [{ name: 'component', exports: { 'interface-0': { interface: { id: 0 } } } }],
    packages: [{ name: 'local:shop@0.1.0' }],
    types: [
      {
        name: 'order',
        kind: { record: { fields: [{ name: 'order-id', type: 'u64' }] } },
        owner: { interface: 0 },
      },
      { name: null, kind: { result: { ok: 0, err: 'string' } }, owner: null },
      {
        name: 'state',
        kind: {
          variant: {
            cases: [
              { name: 'open', type: null },
              { name: 'sent', type: 0 },
            ],
          },
        },
        owner: { interface: 0 },
      },
      { name: null, kind: { option: 2 }, owner: null },
    ],
    interfaces: [
      {
        name: 'web-orders',
        package: 0,
        types: { order: 0, state: 2 },
        functions: {
          'find-first': {
            name: 'find-first',
            kind: 'freestanding',
            params: [{ name: 'new', type: 3 }],
            result: 1,
            docs: { contents: 'Finds it.' },
          },
          delete: { name: 'delete', kind: 'freestanding', params: [] },
        },
      },
    ],
  };
  const [[path, types], [, imports], [, mocks]] = bindings(resolve);
  assert.equal(path, 'local/shop/web-orders.d.ts');
  assert.equal(
    types,
    `// Written by \`manes build\`. Changes will be lost.

/** A whole number below 2 ** 53. Others are errors. */
type u64 = number;

export interface Order {
  orderId: u64;
}

export type State =
  | { tag: 'open' }
  | { tag: 'sent'; val: Order };

/**
 * Finds it.
 * @throws An error whose \`payload\` is \`string\`.
 */
export function findFirst(new_: State | null): Order;

function delete_(): void;
export { delete_ as delete };

export {};
`,
  );
  const order = { record: { orderId: 'u64' } };
  const state = { variant: { open: null, sent: order } };
  const findFirst = { params: [['new', { option: state }]], result: order, canFail: true };
  const text = JSON.stringify(findFirst);
  assert.ok(imports.includes(`imported('findFirst', ${text}, host.findFirst);`));
  assert.ok(imports.endsWith('export { delete_ as delete };\n'));
  assert.ok(mocks.includes(`mocked('manes/wit/local/shop/web-orders', 'findFirst', ${text});`));
  assert.deepEqual(exportedInterfaces(resolve), [
    ['webOrders', { findFirst, delete: { params: [], result: undefined } }],
  ]);
  const toolbox = { ...resolve, packages: [{ name: 'manes:tools@0.1.0' }] };
  assert.deepEqual(exportedInterfaces(toolbox), []);
});

test('the types of a resource belong to its constructor, methods and static functions', () => {
  const resolve = {
    packages: [{ name: 'local:shop@0.1.0' }],
    types: [
      { name: 'basket', kind: 'resource', owner: { interface: 0 } },
      { name: null, kind: { handle: { borrow: 0 } }, owner: null },
      { name: null, kind: { handle: { own: 0 } }, owner: null },
      {
        name: 'options',
        kind: { flags: { flags: [{ name: 'gift-wrap' }] } },
        owner: { interface: 0 },
      },
      { name: 'session', kind: 'resource', owner: { interface: 0 } },
    ],
    interfaces: [
      {
        name: 'api',
        package: 0,
        types: { basket: 0, options: 3, session: 4 },
        functions: {
          a: { name: '[constructor]basket', kind: { constructor: 0 }, params: [], result: 2 },
          b: {
            name: '[method]basket.pack-all',
            kind: { method: 0 },
            params: [
              { name: 'self', type: 1 },
              { name: 'options', type: 3 },
            ],
          },
        },
      },
    ],
  };
  const [[, types], [, imports]] = bindings(resolve);
  assert.match(types, /constructor\(\);\n {2}packAll\(options: Options\): void;/);
  assert.match(types, /giftWrap\?: boolean;/);
  const basket = {
    create: { params: [], result: { resource: 'Basket' } },
    methods: { packAll: { params: [['options', { record: { giftWrap: { option: 'bool' } } }]] } },
    statics: {},
  };
  assert.ok(imports.includes(`importedClass('Basket', ${JSON.stringify(basket)}, host.Basket);`));
  assert.ok(!imports.includes('Session'));
});
