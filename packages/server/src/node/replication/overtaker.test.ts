import { NO_SEQUENCE, type NodeName } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { LARGE_BYTES } from '../runtime/limits.ts';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { Overtaker } from './overtaker.ts';

it('a stream that stands for a tick is overtaken once, by rows that its follower may have', () =>
  onStore(async ({ store, clock, time }) => {
    const rowOf = (bytes: number) =>
      encodeRecord(record([sibling(dot('us.a', 1), 1, { body: new Uint8Array(bytes) })]));
    for (const key of ['large', 'private', 'small'])
      await putRow(store, storedKey(key), rowOf(key === 'large' ? LARGE_BYTES : 1));
    const sent: unknown[] = [];
    const overtaker = new Overtaker(
      stub({
        store,
        clock,
        calls: { call: async (_node, _id, _timeout, call) => sent.push(call) },
      }),
      'eu-1' as NodeName,
      ({ key }) => key !== storedKey('private'),
    );
    const small = { kind: 'merge', rows: [[storedKey('small'), rowOf(1)]] };
    const large = { kind: 'merge', rows: [], changedKeys: [storedKey('large')] };
    for (const expected of [[], [small, large], []]) {
      overtaker.onTick(NO_SEQUENCE);
      await time.sleep(500);
      expect(sent.splice(0)).toEqual(expected);
    }
  }));
