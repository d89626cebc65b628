import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { directoryWith } from '../fixtures.testing.ts';
import { ServedNode } from '../served-node.testing.ts';
import { readInput } from './read-input.ts';

const MIB = 1024 * 1024;
const node = ServedNode.forEachTest();

it('reads input of exactly the limit, and no byte more', async () => {
  const read = (bytesMax: number) => readInput('stdin', Readable.from(['€', Buffer.from('a')]), bytesMax);
  expect([String(await read(4)), await read(3)]).toEqual(['€a', undefined]);
});

it.each([
  ['put k -', 64, 1, 'VALUE_TOO_LARGE'],
  ['transaction', 32, 2, 'too large'],
])('%s stops reading stdin after %i MiB', async (command, limit, code, message) => {
  const piece = Buffer.alloc(MIB, 'x');
  let pieces = 0;
  const stdin: Readable = new Readable({ read: () => stdin.push(++pieces > 100 ? null : piece) });
  expect(await node.run(command, { stdin })).toMatchObject({ code, err: expect.stringContaining(message) });
  expect(pieces).toBeGreaterThan(limit);
  expect(pieces).toBeLessThan(limit + 5);
  expect([stdin.destroyed, node.requests.length]).toEqual([true, 0]);
});

it.each([
  ['put k --file huge', 'VALUE_TOO_LARGE'],
  ['transaction huge', 'too large'],
])('%s stops reading a file of 8 GiB', { tags: ['ci'] }, async (command, message) => {
  const directory = directoryWith({ huge: '' });
  truncateSync(join(directory, 'huge'), 8 * 1024 * MIB);
  expect((await node.run(command, { folder: directory })).err).toContain(message);
});
