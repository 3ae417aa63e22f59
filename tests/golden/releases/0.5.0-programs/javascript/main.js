// A desk that greets its guests, and pays refunds.

import * as models from 'manes/models';

async function refund(amount) {
  return `paid ${amount}`;
}

export class Desk {
  async answer({ name, history = [] }) {
    return {
      greeting: models.ask('default', 'Greet the guest.'),
      guest: name,
      earlier: history.length,
      refunds: [await refund(20), await refund(80).catch((error) => error.code)],
    };
  }
}
