import type { NamespaceId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { Channel } from '../service/channels.ts';
import { append, isContinued, type MessageRun, RUN_BYTES } from './run.ts';

const SHOP = 'shop.1' as NamespaceId;
const NEWS: Channel = { kind: 'channel', name: 'news' };
const newRun = (): MessageRun => ({ namespace: SHOP, channel: NEWS, bodies: [], bytes: 0 });

it('never mixes the messages of different namespaces or channels', () => {
  expect(isContinued(newRun(), SHOP, { ...NEWS })).toBe(true);
  expect(isContinued(newRun(), 'other.1' as NamespaceId, NEWS)).toBe(false);
  expect(isContinued(newRun(), SHOP, { ...NEWS, name: 'other' })).toBe(false);
  expect(isContinued(newRun(), SHOP, { ...NEWS, kind: 'shard' })).toBe(false);
});

it.each([
  [1, RUN_BYTES],
  [1_000, 0],
])('is full after %i messages of %i bytes', (count, bytes) => {
  const run = newRun();
  for (let at = 0; at < count; at++) append(run, new Uint8Array(bytes));
  expect(isContinued(run, SHOP, NEWS)).toBe(false);
});
