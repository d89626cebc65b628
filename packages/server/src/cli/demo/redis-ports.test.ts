import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import { freeBasePort } from '../../../../../test/support/free-ports.ts';
import { listening } from '../fixtures.testing.ts';
import { chooseRedisAddresses } from './redis-ports.ts';

it('replaces a port that is taken, unless the user has asked for it', async () => {
  const port = await freeBasePort(2);
  const [first, second] = [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`];
  expect(await chooseRedisAddresses('off', port - 3_000, 2)).toEqual([]);
  expect(await chooseRedisAddresses(first, port - 3_000, 2)).toEqual([first, second]);
  await listening(createServer(), port + 1);
  const chosen = await chooseRedisAddresses(undefined, port - 3_000, 2);
  expect(chosen).toEqual([first, expect.stringMatching(/:\d+$/)]);
  expect(chosen).not.toContain(second);
  await expect(chooseRedisAddresses(first, port - 3_000, 2)).rejects.toThrow(`Another process uses port ${port + 1}.`);
  await expect(chooseRedisAddresses(first, port - 3_000, 65_537 - port)).rejects.toThrow('consecutive ports');
});
