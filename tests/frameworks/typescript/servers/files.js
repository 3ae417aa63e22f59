// Uses `node:fs` in an empty folder. The results in the sandbox must be those of Node.

import fs from 'node:fs';
import { open } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { pipeline } from 'node:stream/promises';

export async function useFiles(folder) {
  const at = (name) => `${folder}/${name}`;
  const text = (name) => fs.readFileSync(at(name), 'utf8');
  const steps = [
    () => fs.mkdirSync(at('a/b'), { recursive: true }),
    () => fs.mkdirSync(at('a/b'), { recursive: true }),
    () => fs.mkdirSync(at('a')),
    () => fs.writeFileSync(at('a/one'), '\ufeffä😀\r\n\n'),
    () => fs.writeFileSync(at('a/one'), '', { flag: 'wx' }),
    () => fs.appendFileSync(at('a/one'), 'é'.repeat(3000)),
    () => text('a/one'),
    () => text('a'),
    () => text('a/one/below'),
    () => text('missing'),
    () => fs.writeFileSync(at('large'), `${'x'.repeat(300_000)}end`),
    () => text('large').slice(299_999),
    () =>
      pipeline(
        fs.createReadStream(at('a/one'), { start: 3, end: 13 }),
        fs.createWriteStream(at('two')),
      ),
    async () => {
      const lines = [];
      const input = fs.createReadStream(at('two'), { highWaterMark: 1 });
      for await (const line of createInterface({ input, crlfDelay: Infinity })) lines.push(line);
      return lines;
    },
    () => fs.createReadStream(at('missing')).toArray(),
    async () => {
      const file = await open(at('three'), 'w+');
      await file.write('abc');
      await file.write(Buffer.from('-def-'), 1, 3);
      await file.write('X', 1);
      await file.truncate(5);
      await file.sync();
      const { bytesRead, buffer } = await file.read(Buffer.alloc(8), 1, 7, 0);
      await file.close();
      return [bytesRead, buffer.toString('hex')];
    },
    () => fs.copyFileSync(at('three'), at('two'), fs.constants.COPYFILE_EXCL),
    () => fs.promises.rename(at('three'), at('a/b/three')),
    () => new Promise((done) => fs.readFile(at('a/b/three'), 'base64', (...all) => done(all))),
    () => fs.readdirSync(folder, { recursive: true }).sort(),
    () => fs.symlinkSync('a/b', at('link')),
    () => fs.realpathSync(at('link/three')),
    () => [fs.lstatSync(at('link')).isSymbolicLink(), fs.statSync(at('link')).isDirectory()],
    () => fs.symlinkSync('loop', at('loop')),
    () => fs.realpathSync(at('loop')),
    () => fs.rmSync(at('link'), { recursive: true }),
    () => fs.rmdirSync(at('a/b')),
    () => fs.rmSync(at('a'), { recursive: true }),
    () => fs.rmSync(at('a'), { force: true }),
    () => [fs.readdirSync(folder), fs.existsSync(at('a')), fs.statSync('/').isDirectory()],
  ];
  const results = [];
  for (const step of steps) {
    try {
      results.push(await step());
    } catch (error) {
      results.push(error.code ?? error.stack);
    }
  }
  return JSON.stringify(results).replaceAll(folder, '');
}
