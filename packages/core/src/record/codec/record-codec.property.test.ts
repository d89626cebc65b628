import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs } from '../../../../../test/support/runs.ts';
import { MalformedBytes } from '../../base/bytes.ts';
import type { StoreId } from '../../base/ids.ts';
import { tokenAfterRead } from '../../replication/quorums/session.ts';
import { dotText } from '../causality/dot.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import { covers, type VersionVector } from '../causality/version-vector.ts';
import { anyRecord, anyVector } from '../entries/record.testing.ts';
import { compareSiblings, type Sibling, type VersionedRecord } from '../entries/record.ts';
import { compareLedgerEntries } from '../merge/ledger.ts';
import { addRecordToSession, decodeRecord, decodeSequence, decodeVector, encodeRecord } from './record-codec.ts';

/** Takes a few seconds. */
const FUZZ_RUNS = runs(60_000);

describe('any record', () => {
  it('can be decoded, and so can its vector alone', async () => {
    await fc.assert(
      fc.property(anyRecord, (record) => {
        const bytes = encodeRecord(record);
        expect(decodeRecord(bytes)).toEqual(record);
        expect(decodeVector(bytes)).toEqual(record.vector);
        for (const [store, sequence] of record.vector) expect(decodeSequence(bytes, store)).toBe(sequence);
        expect(decodeSequence(bytes, 'unknown.1' as StoreId)).toBe(0);
      }),
      { numRuns: runs(1000) },
    );
  });

  it('shows what a session has seen of it without being decoded', async () => {
    await fc.assert(
      fc.property(anyRecord, anyVector, (record, token) => {
        const seen = new Map(token);
        addRecordToSession(seen, encodeRecord(record));
        expect(seen).toEqual(tokenAfterRead(token, record));
      }),
    );
  });

  it('has the same bytes, whatever the order of its vectors', async () => {
    const turned = (vector: VersionVector) => new Map([...vector].reverse());
    await fc.assert(
      fc.property(anyRecord, (record) => {
        const siblings = record.siblings.map((sibling) => ({ ...sibling, session: turned(sibling.session) }));
        const other = { ...record, vector: turned(record.vector), siblings };
        expect(Buffer.compare(encodeRecord(other), encodeRecord(record))).toBe(0);
      }),
    );
  });
});

type Mutation = (bytes: number[], at: number, value: number) => readonly number[];
/** Changes a byte or a bit, adds or removes a byte, cuts off the end, or repeats a part. */
const MUTATIONS: readonly Mutation[] = [
  (bytes, at, value) => bytes.splice(at, 1, value),
  (bytes, at, value) => bytes.splice(at, 1, (bytes[at] ?? 0) ^ (1 << (value & 7))),
  (bytes, at) => bytes.splice(at, 1, ((bytes[at] ?? 0) + 1) & 0xff),
  (bytes, at, value) => bytes.splice(at, 0, value),
  (bytes, at) => bytes.splice(at, 1),
  (bytes, at) => bytes.splice(at),
  (bytes, at, value) => bytes.splice(at, 0, ...bytes.slice(at, at + (value & 31))),
];
const mutations = fc.array(fc.tuple(fc.nat({ max: MUTATIONS.length - 1 }), fc.nat(), fc.nat({ max: 255 })), {
  minLength: 1,
  maxLength: 3,
});

function mutate(bytes: Uint8Array, drawn: readonly (readonly [number, number, number])[]): Uint8Array {
  const mutated = [...bytes];
  for (const [which, at, value] of drawn) (MUTATIONS[which] as Mutation)(mutated, at % (mutated.length + 1), value);
  return Uint8Array.from(mutated);
}

/** Checks that the bytes are either rejected or the canonical bytes of a record. @returns whether they were accepted */
function readOrReject(bytes: Uint8Array): boolean {
  let record: VersionedRecord;
  try {
    record = decodeRecord(bytes);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    return false;
  }
  if (!isValid(record)) throw new Error('a record that breaks an invariant was read');
  if (Buffer.compare(encodeRecord(record), bytes) !== 0) throw new Error('a second text for a record was read');
  return true;
}

function isValid({ vector, siblings, ledger }: VersionedRecord): boolean {
  const all = [...siblings, ...ledger.map(({ sibling }) => sibling)];
  return (
    all.every((sibling) => covers(vector, sibling.dot) && isWithinLimits(sibling)) &&
    ledger.every(({ hiddenAtMs }) => hiddenAtMs <= TIME_MS_MAX) &&
    [...vector.values()].every((sequence) => sequence > 0 && Number.isSafeInteger(sequence)) &&
    new Set(all.map(({ dot }) => dotText(dot))).size === all.length &&
    siblings.every((sibling, at) => at === 0 || compareSiblings(siblings[at - 1] as Sibling, sibling) < 0) &&
    ledger.every((entry, at) => at === 0 || compareLedgerEntries(ledger[at - 1] as typeof entry, entry) < 0)
  );
}

function isWithinLimits({ dot, timeMs, expiresAtMs, contentType, session }: Sibling): boolean {
  return (
    dot.sequence > 0 &&
    timeMs <= TIME_MS_MAX &&
    (expiresAtMs ?? 0) <= TIME_MS_MAX &&
    /^[ -~]*$/.test(contentType) &&
    [...session.values()].every((sequence) => sequence > 0)
  );
}

describe('invalid bytes', () => {
  it('are rejected, unless they are a valid record by chance: corrupt records', { tags: 'ci' }, async () => {
    const records = (await fc.sample(anyRecord, { numRuns: 300 }))
      .map(encodeRecord)
      .filter((bytes) => bytes.length < 1000);
    let read = 0;
    await fc.assert(
      fc.property(fc.nat(), mutations, (which, drawn) => {
        if (readOrReject(mutate(records[which % records.length] as Uint8Array, drawn))) read += 1;
      }),
      { numRuns: FUZZ_RUNS },
    );
    // Otherwise the test would only cover rejected bytes.
    expect(read).toBeGreaterThan(FUZZ_RUNS / 100);
  });

  it('are rejected, unless they are a valid record by chance: random bytes', async () => {
    const noise = fc.array(fc.oneof(fc.nat({ max: 8 }), fc.nat({ max: 255 })), { maxLength: 40 });
    await fc.assert(
      fc.property(noise, (bytes) => {
        readOrReject(Uint8Array.from([1, ...bytes]));
      }),
      { numRuns: FUZZ_RUNS / 2 },
    );
  });

  it('are rejected or have a vector if only the vector is read', async () => {
    const records = (await fc.sample(anyRecord, { numRuns: 100 })).map(encodeRecord);
    await fc.assert(
      fc.property(fc.nat(), mutations, (which, drawn) => {
        const bytes = mutate(records[which % records.length] as Uint8Array, drawn);
        try {
          const vector = decodeVector(bytes);
          if (readOrReject(bytes)) expect(vector).toEqual(decodeRecord(bytes).vector);
        } catch (error) {
          expect(error).toBeInstanceOf(MalformedBytes);
          expect(readOrReject(bytes)).toBe(false);
        }
      }),
      { numRuns: FUZZ_RUNS / 10 },
    );
  });
});
