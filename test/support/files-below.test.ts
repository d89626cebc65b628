import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { filesWith } from './files-below.ts';

const MOVES = 100;
const MOVER = `
  const { renameSync } = require('node:fs');
  const { directory, done } = require('node:worker_threads').workerData;
  for (let move = 0; move < ${MOVES}; move++) {
    renameSync(directory + '/' + (move % 2) + '/' + move, directory + '/' + ((move + 1) % 2) + '/' + (move + 1));
    Atomics.wait(done, 0, 0, 1);
  }
  Atomics.store(done, 0, 1);`;

it('finds the content of a file that is renamed during the search', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-files-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const name of ['0', '1']) mkdirSync(join(directory, name));
  writeFileSync(join(directory, '0/0'), 'a secret');
  const done = new Int32Array(new SharedArrayBuffer(4));
  const mover = new Worker(MOVER, { eval: true, execArgv: [], workerData: { directory, done } });
  await once(mover, 'online');
  while (Atomics.load(done, 0) === 0) expect(filesWith('secret', directory)).toHaveLength(1);
  expect(filesWith('secret', directory)).toEqual([`0/${MOVES}`]);
});

it('does not take a missing directory for an empty one', () => {
  expect(() => filesWith('secret', join(import.meta.dirname, 'none'))).toThrow('ENOENT');
});
