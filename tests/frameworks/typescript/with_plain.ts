import 'dotenv/config';
import { randomBytes } from 'node:crypto';
import { z } from 'zod';

const Report = z.object({ city: z.string(), degrees: z.number().int() });
const atStart = { startId: crypto.randomUUID(), startRandom: Math.random(), startTime: Date.now() };

export async function answer(data: { case: 'fresh' | 'http'; url?: string }) {
  if (data.case === 'fresh')
    return { ...atStart, bytes: randomBytes(8).toString('hex'), date: new Date() };
  const url = z.url().parse(data.url);
  const report = Report.parse(await (await fetch(url)).json());
  const echo = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(report),
    signal: AbortSignal.timeout(20_000),
  });
  return Report.parse(await echo.json());
}
