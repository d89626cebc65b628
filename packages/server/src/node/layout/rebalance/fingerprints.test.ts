import type { RecordKey } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../../store/context.ts';
import { scanPeerFingerprints } from './fingerprints.ts';

it('come with pauses for the work on them, not for the way to a distant store', async () => {
  const pages = ['a', 'b', 'c'].map((key, at) => ({ rows: [[key, new Uint8Array()]], isComplete: at === 2 }));
  const pausesMs: number[] = [];
  let nowMs = 0;
  const context = {
    calls: {
      call: async () => {
        nowMs += 200;
        return pages.shift();
      },
    },
    clock: {
      monotonicMs: () => nowMs,
      timer: (ms: number, done: () => void) => {
        pausesMs.push(ms);
        setImmediate(done);
      },
    },
  } as unknown as NodeContext;
  const keys: RecordKey[] = [];
  for await (const page of scanPeerFingerprints(
    context,
    { node: 'ap-1' } as Peer,
    'a' as RecordKey,
    'd' as RecordKey,
  )) {
    keys.push(...page.keys());
    nowMs += 7;
  }
  expect(keys).toEqual(['a', 'b', 'c']);
  expect(pausesMs).toEqual([7, 7]);
});
