// A program that knows nothing about Manes. It remembers its guests, and pays refunds.

const guests = [];

async function refund(amount) {
  return `paid ${amount}`;
}

export async function answer({ name }) {
  guests.push(name);
  return { guests, refunds: [await refund(20), await refund(80).catch((error) => error.code)] };
}
