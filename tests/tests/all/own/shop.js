// The part of a test program that stays in the sandbox. Each event names a function and its argument.
import { book, hang, hoard, peek, pid, reach } from './outside.js';

function refund(amount) {
  if (amount === 13) throw new Error('the till is closed');
  return `refunded ${amount}`;
}

export async function main({ name, argument }) {
  try {
    return String(await { book, hang, hoard, peek, pid, reach, refund }[name](argument));
  } catch (error) {
    return `caught: ${error.message}`;
  }
}
