// The checks look at the same rows again and again, and decoding them each time would take a fifth of a run.

import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs, decodeRowAsRecord, hiddenFromReadsAtMs } from '@meridian/core/replication/stored-record';

/** Remembers the result for as long as its input lives, which must never change. */
export function remembered<Input extends object, Result>(compute: (input: Input) => Result): (input: Input) => Result {
  const known = new WeakMap<Input, Result>();
  return (input) => {
    let result = known.get(input);
    if (result === undefined) {
      result = compute(input);
      known.set(input, result);
    }
    return result;
  };
}

export const decodedRecord = remembered((bytes: Uint8Array) => decodeRecord(bytes));
export const decodedRow = remembered((bytes: Uint8Array) => decodeRowAsRecord(bytes));
export const deadFrom = remembered((bytes: Uint8Array) => collectableFromMs(bytes) ?? Number.POSITIVE_INFINITY);
export const unseenFrom = remembered((bytes: Uint8Array) => hiddenFromReadsAtMs(bytes) ?? Number.POSITIVE_INFINITY);
