import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { contextOfOneSibling, EMPTY_CONTEXT } from '../causality/context.ts';
import { dotText } from '../causality/dot.ts';
import { descends, EMPTY_VECTOR } from '../causality/version-vector.ts';
import { anyRecord, dot, record, sibling, vector } from '../entries/record.testing.ts';
import { compareSiblings, EMPTY_RECORD, type VersionedRecord } from '../entries/record.ts';
import { history, maximal, type Outcome, play } from './history.testing.ts';
import { LEDGER_ENTRIES_MAX } from './ledger.ts';
import { mergeRecords } from './merge.ts';
import { addsTooManySiblings, type NewValue, SIBLINGS_MAX, updateRecord } from './update.ts';

const value: NewValue = { body: Uint8Array.of(7), contentType: 'text/plain', expiresAtMs: null, session: EMPTY_VECTOR };
const names = (of: VersionedRecord) => of.siblings.map((each) => dotText(each.dot));
const ledgerNames = (of: VersionedRecord) => of.ledger.map((entry) => dotText(entry.sibling.dot));
const concurrent = record([sibling(dot('a', 1), 10), sibling(dot('b', 1), 20)]);

describe('a blind write', () => {
  it('overwrites all that its replica holds', () => {
    const after = updateRecord(concurrent, undefined, value, dot('c', 1), 0);
    expect(names(after)).toEqual(['c:1']);
    expect(after.vector).toEqual(vector({ a: 1, b: 1, c: 1 }));
  });

  it('leaves one value and no siblings, on whatever record and however often', async () => {
    await fc.assert(
      fc.property(anyRecord, fc.integer({ min: 1, max: 5 }), (held, times) => {
        let after: VersionedRecord = held;
        for (let sequence = 1; sequence <= times; sequence++)
          after = updateRecord(after, undefined, value, dot('zzzzz.1', sequence), 0);
        expect(names(after)).toEqual([`zzzzz.1:${times}`]);
        expect(descends(after.vector, held.vector)).toBe(true);
      }),
    );
  });

  it('makes siblings of none but writes of other replicas', async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const blind = steps.map((step) => (step.kind === 'write' ? { ...step, read: undefined } : step));
        for (const state of play(blind).states) {
          const stores = state.siblings.map((each) => each.dot.store);
          expect(new Set(stores).size).toBe(stores.length);
        }
      }),
    );
  });
});

describe('a write with a context', () => {
  it('overwrites exactly what the context has seen', () => {
    expect(names(updateRecord(concurrent, { vector: vector({ a: 1 }) }, value, dot('c', 1), 0))).toEqual([
      'c:1',
      'b:1',
    ]);
    expect(names(updateRecord(concurrent, EMPTY_CONTEXT, value, dot('c', 1), 0))).toEqual(['c:1', 'b:1', 'a:1']);
  });

  it('replaces only the value that the client was shown', () => {
    const twice = record([sibling(dot('a', 1), 10), sibling(dot('a', 3), 20), sibling(dot('b', 1), 30)]);
    for (const shown of twice.siblings) {
      const context = contextOfOneSibling(shown);
      const others = names(twice).filter((name) => name !== dotText(shown.dot));
      expect(names(updateRecord(twice, context, value, dot('c', 1), 99))).toEqual(['c:1', ...others]);
    }
  });

  it('supersedes what its replica has not received yet', () => {
    const after = updateRecord(undefined, { vector: vector({ b: 1 }) }, value, dot('c', 1), 0);
    expect(names(mergeRecords(after, concurrent).record)).toEqual(['a:1', 'c:1']);
  });

  it('keeps the value as it was given, under its dot', () => {
    const given = { ...value, body: null, contentType: 'x/y', expiresAtMs: 77, session: vector({ q: 4 }) };
    expect(updateRecord(undefined, undefined, given, dot('c', 3), 50).siblings).toEqual([
      { dot: dot('c', 3), timeMs: 50, ...given },
    ]);
  });

  it('wins against all that its replica holds', async () => {
    await fc.assert(
      fc.property(anyRecord, fc.nat(), (held, wallMs) => {
        const isAtEnd = held.siblings.some(({ timeMs }) => timeMs >= 2 ** 48 - 2);
        const after = updateRecord(held, EMPTY_CONTEXT, value, dot('zzzzz.1', 1), wallMs);
        if (!isAtEnd) expect(names(after)[0]).toBe('zzzzz.1:1');
      }),
    );
  });
});

describe('a record with as many siblings as a write may leave', () => {
  const full = record(Array.from({ length: SIBLINGS_MAX }, (_none, at) => sibling(dot('a', at + 1), at)));
  const write = (before: VersionedRecord, context = EMPTY_CONTEXT, body: Uint8Array | null = value.body) =>
    addsTooManySiblings(before, updateRecord(before, context, { ...value, body }, dot('c', 1), 0));

  it('has no room for a value that replaces none', () => {
    expect(write(record(full.siblings.slice(1)))).toBe(false);
    expect(write(full)).toBe(true);
    const deleted = updateRecord(full, EMPTY_CONTEXT, { ...value, body: null }, dot('b', 1), 0);
    expect(write(deleted)).toBe(true);
  });

  it('takes a delete, and a value that replaces one, also where merges have brought more', () => {
    const merged = mergeRecords(full, record([sibling(dot('b', 1), 0), sibling(dot('b', 2), 0)])).record;
    for (const before of [full, merged]) {
      expect(write(before, EMPTY_CONTEXT, null)).toBe(false);
      expect(write(before, { vector: vector({ a: 1 }) })).toBe(false);
    }
    expect(write(merged)).toBe(true);
  });
});

describe('a write in a last-writer-wins namespace', () => {
  const keep = { keepMs: 1_000 };

  it('keeps in the ledger what the choice had hidden, not the winner that readers saw', () => {
    const after = updateRecord(concurrent, undefined, value, dot('c', 1), 30, keep);
    expect(names(after)).toEqual(['c:1']);
    expect(after.ledger).toEqual([{ sibling: concurrent.siblings[1], hiddenAtMs: 30, keepUntilMs: 1_030 }]);
    expect(dotText((concurrent.siblings[1] as { dot: ReturnType<typeof dot> }).dot)).toBe('a:1');
  });

  it('keeps no tombstone, and nothing that still stands as a sibling', () => {
    const deleted = record([sibling(dot('a', 1), 10, { body: null }), sibling(dot('b', 1), 20)]);
    expect(updateRecord(deleted, undefined, value, dot('c', 1), 30, keep).ledger).toEqual([]);
    const partly = updateRecord(concurrent, { vector: vector({ b: 1 }) }, value, dot('c', 1), 30, keep);
    expect(names(partly)).toEqual(['c:1', 'a:1']);
    expect(partly.ledger).toEqual([]);
  });

  it('replaces nothing that has not come here, whatever its context has seen: what is hidden there could not be kept', () => {
    const seen = { vector: vector({ a: 1, b: 1 }), extraDot: dot('b', 2) };
    const after = updateRecord(undefined, seen, value, dot('c', 1), 30, keep);
    expect(after.vector).toEqual(vector({ c: 1 }));
    // What wins here alone was hidden by what the writer has seen elsewhere.
    const beside = updateRecord(record([sibling(dot('a', 1), 10)]), seen, value, dot('c', 1), 30, keep);
    expect([names(beside), ledgerNames(beside)]).toEqual([['c:1'], ['a:1']]);
    const met = mergeRecords(after, concurrent).record;
    expect(names(met)).toEqual(['c:1', 'b:1', 'a:1']);
    expect(ledgerNames(updateRecord(met, undefined, value, dot('c', 2), 40, keep))).toEqual(['b:1', 'a:1']);
  });

  it('keeps a value that a delete had hidden', () => {
    const hidden = record([sibling(dot('a', 1), 10), sibling(dot('b', 1), 20, { body: null })]);
    expect(ledgerNames(updateRecord(hidden, undefined, value, dot('c', 1), 30, keep))).toEqual(['a:1']);
  });

  it('lets go of what was hidden longer ago than the namespace keeps', () => {
    const once = updateRecord(concurrent, undefined, value, dot('c', 1), 30, keep);
    expect(ledgerNames(updateRecord(once, undefined, value, dot('c', 2), 1_029, keep))).toEqual(['a:1']);
    expect(ledgerNames(updateRecord(once, undefined, value, dot('c', 2), 1_030, keep))).toEqual([]);
  });

  it('keeps a hidden value in the ledger no longer than it lives, though the times of its key run ahead', () => {
    const short = sibling(dot('a', 1), 10, { expiresAtMs: 500 });
    const hiding = (timeMs: number) => record([short, sibling(dot('b', 1), timeMs)]);
    const keepUntil = (timeMs: number, wallMs: number) =>
      updateRecord(hiding(timeMs), undefined, value, dot('c', 1), wallMs, keep).ledger.map(
        (entry) => entry.keepUntilMs,
      );
    expect(keepUntil(20, 100)).toEqual([500]);
    expect(keepUntil(3_600_000, 100)).toEqual([3_600_001 + 400]);
    expect(keepUntil(20, 500)).toEqual([]);
  });

  it('leaves the ledger as it is where the namespace keeps none', () => {
    const once = updateRecord(concurrent, undefined, value, dot('c', 1), 30, keep);
    expect(updateRecord(once, undefined, value, dot('c', 2), 1_000).ledger).toBe(once.ledger);
  });

  it('keeps no more than the cap, the latest', () => {
    const many = Array.from({ length: LEDGER_ENTRIES_MAX + 20 }, (_, at) => sibling(dot('a', at + 1), at));
    const after = updateRecord(record(many), undefined, value, dot('c', 1), 9_000, { keepMs: 1e9 });
    expect(after.ledger).toHaveLength(LEDGER_ENTRIES_MAX);
    expect(ledgerNames(after)[0]).toBe(`a:${many.length - 1}`);
  });

  it('moves all concurrent values to the ledger before they are too many, also the winner that the writer had not seen', () => {
    let after: VersionedRecord = EMPTY_RECORD;
    for (let sequence = 1; sequence <= SIBLINGS_MAX; sequence++)
      after = updateRecord(after, EMPTY_CONTEXT, value, dot('c', sequence), 30, keep);
    expect([after.siblings.length, after.ledger.length]).toEqual([SIBLINGS_MAX, 0]);
    const full = after;
    after = updateRecord(full, EMPTY_CONTEXT, value, dot('c', SIBLINGS_MAX + 1), 30, keep);
    expect(names(after)).toEqual([`c:${SIBLINGS_MAX + 1}`]);
    expect(ledgerNames(after)).toEqual(names(full));
  });

  it('keeps every value readable, in the end, but those that a writer replaced after it had seen them win', async () => {
    await fc.assert(
      fc.property(history, (steps) => {
        const outcome = play(steps, { keepMs: Number.MAX_SAFE_INTEGER });
        const met = outcome.records.reduce(
          (left, right) => (right ? mergeRecords(left, right).record : left),
          undefined,
        );
        const readable = [...names(met ?? EMPTY_RECORD), ...ledgerNames(met ?? EMPTY_RECORD)];
        const replaced = new Set(outcome.writes.map(({ heard }) => winnerOf(heard, outcome)));
        for (const { name, sibling: written } of outcome.writes) {
          if (written.body !== null && !replaced.has(name)) expect(readable).toContain(name);
        }
      }),
      { numRuns: 500 },
    );
  });
});

/** What a reader is shown who has seen these writes, where the last writer wins. */
function winnerOf(seen: ReadonlySet<string>, { pasts, writes }: Outcome): string | undefined {
  const standing = new Set(maximal(seen, pasts));
  const [winner] = writes
    .filter(({ name }) => standing.has(name))
    .toSorted((one, other) => compareSiblings(one.sibling, other.sibling));
  return winner?.name;
}
