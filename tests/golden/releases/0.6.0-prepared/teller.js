const currency = process.env.CURRENCY;

async function refund(order) {
  return `${order} is paid in ${currency}`;
}

export async function answer(order) {
  return await refund(order);
}
