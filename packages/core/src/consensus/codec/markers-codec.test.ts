import { describe, expect, it } from 'vitest';
import { MalformedBytes } from '../../base/bytes.ts';
import type { StoreId } from '../../base/ids.ts';
import { applied, ballot, P, state, value } from '../paxos/register.testing.ts';
import type { Markers, RegisterValue } from '../paxos/register.ts';
import {
  decodeRegisterValue,
  decodeValueLazily,
  encodeRegister,
  encodeRegisterValue,
  hasIntentInRegister,
} from './register-codec.ts';

const attempt = { id: 'life/9', proposer: P, keys: ['a', 'größe'], rounds: [7, 300] };
const next = value(4, { requests: [applied('life/9', 4, { hasIdempotencyKey: false, writer: null })] });
const marked = (markers: Markers | undefined): RegisterValue => value(3, { markers });
const WRITING = marked({ intent: { attempt, next }, commitMarkers: [attempt] });
const READING = marked({ intent: { attempt, next: undefined }, commitMarkers: [] });
const NOTED = marked({ intent: undefined, commitMarkers: [attempt] });
const LISTING = value(9, {
  writer: 'A' as StoreId,
  requests: [
    applied('A', 1, { writer: 'B' as StoreId, counter: '7' }),
    applied('B', 2, { writer: 'C' as StoreId, expiresAtMs: 5 }),
    applied('C', 3, { hasIdempotencyKey: false, writer: null }),
    applied('D', 4, { writer: 'C' as StoreId, answer: Uint8Array.of(1, 2) }),
    applied('E', 5, { writer: 'A' as StoreId }),
  ],
});

function isRejected(decode: (bytes: Uint8Array) => unknown, bytes: Uint8Array): boolean {
  try {
    decode(bytes);
    return false;
  } catch (error) {
    if (error instanceof MalformedBytes) return true;
    throw error;
  }
}

describe('markers and requests that are not decoded', () => {
  it('are rejected exactly if decoding would reject them', () => {
    for (const one of [WRITING, READING, NOTED, LISTING]) {
      const bytes = encodeRegisterValue(one);
      expect(decodeValueLazily(bytes)?.markers).toEqual(one.markers);
      expect(decodeValueLazily(bytes)?.body).toEqual(one.body);
      const corrupt = [...bytes.keys()].flatMap((at) => [
        bytes.subarray(0, at),
        ...[0, 1, 2, 3, 0x10, 0x30, 0x41, 0x42, 0x81, 0xc1, 0xff].map((byte) => bytes.with(at, byte)),
      ]);
      const differing = corrupt.filter(
        (some) => isRejected(decodeValueLazily, some) !== isRejected(decodeRegisterValue, some),
      );
      expect(differing).toEqual([]);
    }
  });

  it('show whether they have an intent', () => {
    const rows = [WRITING, READING, NOTED, marked({ intent: undefined, commitMarkers: [] }), marked(undefined)].map(
      (one) => encodeRegister(state(ballot(1), { ballot: ballot(1), value: one })),
    );
    expect(rows.map(hasIntentInRegister)).toEqual([true, true, false, false, false]);
  });
});
