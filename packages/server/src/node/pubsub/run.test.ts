import type { NamespaceId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { Channel } from '../service/channels.ts';
import { appendToRun, canAppendToRun, type MessageRun, RUN_BYTES } from './run.ts';

const SHOP = 'shop.1' as NamespaceId;
const NEWS: Channel = { kind: 'channel', name: 'news' };
const newRun = (): MessageRun => ({ namespace: SHOP, channel: NEWS, bodies: [], bytes: 0 });

it('never mixes the messages of different namespaces or channels', () => {
  expect(canAppendToRun(newRun(), SHOP, { ...NEWS })).toBe(true);
  expect(canAppendToRun(newRun(), 'other.1' as NamespaceId, NEWS)).toBe(false);
  expect(canAppendToRun(newRun(), SHOP, { ...NEWS, name: 'other' })).toBe(false);
  expect(canAppendToRun(newRun(), SHOP, { ...NEWS, kind: 'shard' })).toBe(false);
});

it.each([
  [1, RUN_BYTES],
  [1_000, 0],
])('is full after %i messages of %i bytes', (count, bytes) => {
  const run = newRun();
  for (let at = 0; at < count; at++) appendToRun(run, new Uint8Array(bytes));
  expect(canAppendToRun(run, SHOP, NEWS)).toBe(false);
});
