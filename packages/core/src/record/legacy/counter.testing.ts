// Makes the records of counters and TTLs that release 0.3.0 has left on disks, for the tests of the code that reads and merges them.
//
// Invariant: a record has at most one subtotal for each store, and only that store adds to it.

import { ByteWriter } from '../../base/bytes.ts';
import type { StoreId } from '../../base/ids.ts';
import { type Context, hasSeen } from '../causality/context.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import { nextTimeMs } from '../causality/hybrid-clock.ts';
import type { Total, Totals } from '../causality/totals.ts';
import { writeAmount } from '../causality/vector-codec.ts';
import { covers, join, type VersionVector, withDot } from '../causality/version-vector.ts';
import {
  compareSiblings,
  EMPTY_RECORD,
  isLive,
  type LedgerEntry,
  type Sibling,
  type VersionedRecord,
} from '../entries/record.ts';
import { type LedgerPolicy, mergeLedgers } from '../merge/ledger.ts';
import { effectiveContext, ledgerEntriesForWrite, type NewValue, type WriteStamp } from '../merge/update.ts';
import type { Amount } from '../values/amount.ts';
import { keyCounterTotals } from '../view/contexts.ts';
import { collectLegacyMarks, decodeLegacySiblings } from './legacy-siblings.ts';
import {
  decodeLifetimeTargets,
  decodeSubtotal,
  encodeOverwrite,
  isValueOrTombstone,
  LIFETIME,
  OVERWRITE,
  SUBTOTAL,
  type Subtotal,
  unwrapOverwrite,
} from './sibling-kinds.ts';

const writer = new ByteWriter();

function subtotalBody({ start, total }: Subtotal): Uint8Array {
  writer.varint(start);
  writeAmount(writer, total);
  return writer.take();
}

export function lifetimeBody(renewed: readonly Dot[]): Uint8Array {
  writer.varint(renewed.length);
  for (const { store, sequence } of renewed) {
    writer.shortText(store);
    writer.varint(sequence);
  }
  return writer.take();
}

/**
 * Increments a counter. Each store keeps its own share of the counter, its subtotal, and this adds `by` to that of the writing store.
 * `current` must contain the subtotal that this store wrote last, if there is one: otherwise a new subtotal starts at zero, and the earlier
 * increments are lost. `expiresAtMs` applies only if a new subtotal starts.
 */
export function incrementRecord(
  current: VersionedRecord | undefined,
  by: Amount,
  expiresAtMs: number | null,
  { dot, wallMs, session }: Omit<WriteStamp, 'incarnation'>,
): VersionedRecord {
  const before = current ?? EMPTY_RECORD;
  const own = decodeLegacySiblings(before).find(({ subtotal, sibling }) => subtotal && sibling.dot.store === dot.store);
  const isCounting = own !== undefined && isLive(own.sibling, wallMs);
  const subtotal = isCounting ? (own.subtotal as Subtotal) : { start: dot.sequence, total: 0n };
  const former = before.siblings.find(
    ({ dot: held, contentType }) => contentType === SUBTOTAL && held.store === dot.store,
  );
  return written(before, (sibling) => sibling !== former, [], {
    dot,
    timeMs: nextTimeMs(wallMs, current),
    body: subtotalBody({ start: subtotal.start, total: subtotal.total + by }),
    contentType: SUBTOTAL,
    // An increment does not change the expiry time of this store's live share of the counter. The stored time is copied, because a time set
    // by a touch is in a separate `LIFETIME` sibling, which still applies.
    expiresAtMs: isCounting ? (former as Sibling).expiresAtMs : expiresAtMs,
    session,
  });
}

/**
 * Gives all live values of a record a new expiry time, by adding a `LIFETIME` sibling that refers to them. The values are not
 * written again: such a copy would compete with concurrent writes, and could win over a newer value.
 */
export function touchRecord(
  before: VersionedRecord,
  expiresAtMs: number | null,
  { dot, wallMs, session }: Omit<WriteStamp, 'incarnation'>,
): VersionedRecord {
  const live = decodeLegacySiblings(before).filter(({ sibling }) => isLive(sibling, wallMs));
  return written(before, ({ contentType }) => contentType !== LIFETIME, [], {
    dot,
    timeMs: nextTimeMs(wallMs, before),
    body: lifetimeBody(live.map(({ ttlTargetDot }) => ttlTargetDot)),
    contentType: LIFETIME,
    expiresAtMs,
    session,
  });
}

/**
 * Applies a put or a delete to a key that is or was a counter, or whose expiry time was changed by a touch.
 *
 * Concurrent increments must still count afterwards. So the write records how much of each store's share of the counter the writer had
 * seen. Readers subtract only these amounts, called *marks*.
 */
export function overwriteCounter(
  before: VersionedRecord,
  context: Context | undefined,
  newValue: NewValue,
  { dot: newDot, wallMs }: Omit<WriteStamp, 'incarnation'>,
  ledgerPolicy: LedgerPolicy | undefined,
): VersionedRecord {
  const seen = effectiveContext(before, context, ledgerPolicy !== undefined);
  const value: Sibling = { dot: newDot, timeMs: nextTimeMs(wallMs, before), ...newValue };
  const plain = { ...before, siblings: before.siblings.filter(isValueOrTombstone).map(unwrapOverwrite) };
  const hidden = ledgerPolicy
    ? ledgerEntriesForWrite(plain, context, seen, { timeMs: value.timeMs, wallMs }, ledgerPolicy)
    : [];
  const totals = context ? (context.totals ?? totalsWithin(before, seen.vector)) : keyCounterTotals(before);
  const isReplaced = ({ dot }: Sibling): boolean =>
    covers(seen.vector, dot) || (totals.get(dot.store)?.sequence ?? 0) >= dot.sequence;
  const kept = before.siblings.filter((sibling) => {
    if (sibling.contentType === SUBTOTAL) return !isReplaced(sibling);
    if (sibling.contentType === LIFETIME) return !hasSeen(seen, sibling.dot);
    // Tombstones are dropped. The tombstone of a counter records how much of the counter was deleted, but that is not lost: `neededMarks`
    // below carries those amounts over to the new sibling.
    return unwrapOverwrite(sibling).body !== null && !hasSeen(seen, sibling.dot);
  });
  const marks = neededMarks([collectLegacyMarks(before), totals], kept, value.dot.store);
  const sibling =
    marks.size === 0
      ? value
      : {
          ...value,
          body: encodeOverwrite({ marks, body: value.body, contentType: value.contentType }),
          contentType: OVERWRITE,
        };
  const vector = join(before.vector, seen.vector);
  return written({ ...before, vector }, (held) => kept.includes(held), hidden, sibling);
}

/**
 * Estimates how much of a counter a client has seen, when its context has a version vector but no amounts. If the client has seen the first
 * increment of a store's share, it is taken to have seen that whole share.
 */
function totalsWithin(record: VersionedRecord, vector: VersionVector): Totals {
  const begun = new Set<StoreId>();
  for (const { subtotal, ttlTargetDot } of decodeLegacySiblings(record))
    if (subtotal && covers(vector, ttlTargetDot)) begun.add(ttlTargetDot.store);
  return new Map([...keyCounterTotals(record)].filter(([store]) => begun.has(store)));
}

/**
 * Chooses the marks that a write over a counter must store. A mark says how much of one store's share (its subtotal) was overwritten. It is
 * needed as long as that store may add to the same subtotal, because readers must then subtract it.
 *
 * So the latest mark of each store is kept, with two exceptions:
 * - The store has since started a new subtotal.
 * - The store makes this write, and keeps no subtotal after it. Its next increment starts a new one.
 */
function neededMarks(all: readonly Totals[], kept: readonly Sibling[], writer: StoreId): Totals {
  const marks = new Map<StoreId, Total>();
  for (const some of all)
    for (const [store, mark] of some) if (mark.sequence > (marks.get(store)?.sequence ?? 0)) marks.set(store, mark);
  const subtotals = new Map(
    kept.filter(({ contentType }) => contentType === SUBTOTAL).map((subtotal) => [subtotal.dot.store, subtotal]),
  );
  for (const [store, { sequence }] of marks) {
    const subtotal = subtotals.get(store);
    if (subtotal ? decodeSubtotal(subtotal).start > sequence : store === writer) marks.delete(store);
  }
  return marks;
}

/**
 * Builds the record after a write: the new `sibling`, the old siblings that pass `isKept`, and the ledger with `hidden` added. A
 * `LIFETIME` sibling is dropped when none of the values that it refers to is left.
 */
function written(
  before: VersionedRecord,
  isKept: (sibling: Sibling) => boolean,
  hidden: readonly LedgerEntry[],
  sibling: Sibling,
): VersionedRecord {
  const kept = before.siblings.filter(isKept);
  const names = decodeLegacySiblings({ ...before, siblings: [sibling, ...kept] }).map(
    ({ ttlTargetDot }) => ttlTargetDot,
  );
  const isNeeded = (held: Sibling): boolean =>
    held.contentType !== LIFETIME ||
    decodeLifetimeTargets(held).some((dot) => names.some((name) => sameDot(name, dot)));
  const siblings = [sibling, ...kept.filter(isNeeded)].sort(compareSiblings);
  return {
    vector: withDot(before.vector, sibling.dot),
    siblings,
    ledger: mergeLedgers(before.ledger, hidden, sibling.timeMs),
  };
}
