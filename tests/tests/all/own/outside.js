// The part of a test program that runs outside of the sandbox.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';

/** Commits a row, and goes on as `then` says. */
export async function book(then) {
  execFileSync(process.env.PSQL, [process.env.DATABASE_URL, '-c', 'insert into bookings values (1)']);
  if (then === 'die') process.kill(process.pid, 'SIGKILL');
  if (then === 'throw') throw new Error(`cannot mail from ${process.env.DATABASE_URL}`);
  return then === 'hang' ? hang() : (await fetch(then)).text();
}

export function hang() {
  return new Promise((resolve) => setTimeout(resolve, 600_000));
}

export function hoard() {
  return Buffer.alloc(3 * 2 ** 30).length;
}

export function peek(path) {
  return readFileSync(path, 'utf8');
}

export function pid() {
  return process.pid;
}

export async function reach(port) {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.destroy();
  return 'connected';
}
