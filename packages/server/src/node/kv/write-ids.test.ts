import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { expect, it } from 'vitest';
import type { RequestOptions } from '../service/request.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { buildClientWrite, checkTicket, issueTicket } from './write-ids.ts';

const STRONG = stub<Namespace>({ id: 'n.1', mode: 'strong' });
const nodeAt = (nowMs: number) =>
  stub<NodeContext>({
    clusterClock: manualClock(nowMs),
    hashes: { text: () => 1n },
  });

it('issues tickets only for strong namespaces', () => {
  expect(issueTicket(nodeAt(0), { ...STRONG, mode: 'eventual' })).toBeUndefined();
  expect(issueTicket(nodeAt(0), STRONG)).toBeDefined();
});

it.each([
  ['is a minute old', true, 60_000, {}],
  ['is older', false, 60_001, {}],
  ['is five seconds ahead', true, -5_000, {}],
  ['is further ahead', false, -5_001, {}],
  ['is from before a data loss', false, 0, { versionBase: 9 }],
])('a ticket that %s is valid: %s', (_name, isValid, nowMs, changes) => {
  const check = () => checkTicket(nodeAt(nowMs), { ...STRONG, ...changes }, issueTicket(nodeAt(0), STRONG)!);
  if (isValid) expect(check).not.toThrow();
  else expect(check).toThrow('has expired');
});

it.each([
  ['a write with an id', true, {}],
  ['a write without one', false, { writeId: undefined }],
  ['a write of a batch', false, { batchOffset: 0 }],
  ['a write with an idempotency key', false, { conditions: { idempotencyKey: 'i' } }],
])('a strong key remembers the id of %s: %s', (_name, expected, given) => {
  const options = stub<RequestOptions>({ writeId: { client: 'c', lane: 0 }, ...given });
  expect(buildClientWrite(nodeAt(0), options) !== undefined).toBe(expected);
});
