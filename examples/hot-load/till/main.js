// Bills an order, with one call of the capability for each item.

import { Agent, emit, Reject } from 'manes';
// @ts-ignore: `manes build` generates this module from the folder wit.
import { lookUp } from 'manes/wit/shop/prices/catalog';

const agent = new Agent({ name: 'till', summary: 'Bills orders', publishes: ['order.billed'] });

agent.on('order.accepted', { number: Number, items: [String] }, async ({ number, items }) => {
  const prices = [];
  for (const item of items) {
    const price = lookUp(item);
    if (!price) throw new Reject(`the shop does not sell ${item}`);
    prices.push(price);
    // With this pause, a swap falls between the calls of some orders.
    await new Promise((resolve) => {
      setTimeout(resolve, 20);
    });
  }
  return emit('order.billed', { number, prices });
});

export default agent;
