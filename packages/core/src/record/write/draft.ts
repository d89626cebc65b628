// Builds the next record of an eventual key, for one write. The numbered rules are in docs/internals/changes.md.
//
// A record holds siblings (whole values and tombstones) and *changes*: the CRDT entries that partial updates add. A
// change applies to one field, or is *key-level*, such as a TTL or an increment of the key itself.
//
// Most changes are replaced by dropping them. Counters need more. A *count* is one store's sum of increments, and that
// store may still be adding to it. So if a write at B replaces A's count of 3, it leaves a *mark* of 3: a change that
// readers subtract. When A's count later arrives as 5, readers see the 2 new increments.
//
// *Legacy* counts, marks and TTLs are in the format of release 0.3.0, which stores them inside siblings.

import type { StoreId } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';
import { type Dot, dotAfter, sameDot } from '../causality/dot.ts';
import { nextTimeMs, TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import type { Total } from '../causality/totals.ts';
import { EMPTY_VECTOR, join, type VersionVector, withDot } from '../causality/version-vector.ts';
import { findDroppableChanges, lastMarkOf } from '../entries/counts.ts';
import { type CrdtEntry, groupByPath } from '../entries/crdt-entry.ts';
import { type CrdtTable, decodePageChanges } from '../entries/crdt-table.ts';
import {
  compareSiblings,
  type LedgerEntry,
  latestWriteTimeMs,
  type Sibling,
  type VersionedRecord,
  withChanges,
} from '../entries/record.ts';
import { isOrdinarySibling, LIFETIME } from '../legacy/sibling-kinds.ts';
import { type LedgerPolicy, ledgerEntryOf, mergeLedgers } from '../merge/ledger.ts';
import type { WriteStamp } from '../merge/update.ts';
import { COMPRESSED, type Compression } from '../values/compressed-value.ts';
import { KEY_PATH, type Path, rootPathOf } from '../values/paths.ts';
import { hiddenSiblings, needsNewDot, valuesFromLateChanges } from '../view/hidden-values.ts';
import { isLegacyChange } from '../view/key-parts.ts';
import type { KeyView } from '../view/key-view.ts';
import { awaitsLateChanges } from '../view/late-changes.ts';
import type { WholeValue } from '../view/whole-values.ts';

/** The namespace and node settings that a write needs. */
export interface WriteRules {
  /** Set under last-writer-wins. */
  readonly ledgerPolicy: LedgerPolicy | undefined;
  readonly compression: Compression;
}

/** The record after a write, and the write's dot in that record. */
export interface WrittenRecord {
  readonly record: VersionedRecord;
  readonly dot: Dot;
}

/**
 * A record under construction. The constructor drops what readers no longer see, so that a later write, such as a
 * longer TTL, cannot bring it back (rule 2). The caller then adds and drops changes, and calls `buildRecord`.
 */
export class Draft {
  /** The key before this write: what readers saw (`values`, `counts`), and the decoded record (`parts`). */
  readonly key: KeyView;
  /** The write's dot, wall-clock time and session token, and the lifetime of the key (incarnation) that it joins. */
  readonly writeStamp: WriteStamp;
  readonly rules: WriteRules;
  /** The write's timestamp: at least the wall-clock time, and later than all timestamps in the record. */
  readonly timeMs: number;
  /** The siblings that the new record will have: values, tombstones and legacy TTLs. */
  siblings: readonly Sibling[];
  /** The key-level changes that are kept, and the new ones. */
  #keyLevelChanges: readonly CrdtEntry[];
  readonly #droppedFields = new Set<CrdtEntry>();
  readonly #addedFields: CrdtEntry[] = [];
  /** The marks that this write creates, by store and path. */
  readonly #marks = new Map<string, CrdtEntry>();
  readonly #newLedgerEntries: LedgerEntry[] = [];

  /**
   * `losers` are values that lost a conflict, and that this write moves to the ledger. The ledger keeps one value per
   * dot, but a loser that was assembled from field changes may share its dot with another value. Such losers take the
   * first dots of this write. If `writing.dot` is A:7 and there are two, they get A:7 and A:8, and the write gets A:9.
   */
  constructor(key: KeyView, writing: WriteStamp, rules: WriteRules, losers: readonly WholeValue[] = []) {
    let dotsUsed = 0;
    const losersWithDots = losers.map((one) =>
      needsNewDot(key, one) ? { ...one, dot: dotAfter(writing.dot, dotsUsed++) } : one,
    );
    this.key = key;
    this.writeStamp = dotsUsed === 0 ? writing : { ...writing, dot: dotAfter(writing.dot, dotsUsed) };
    this.rules = rules;
    this.timeMs = nextTimeMs(writing.wallMs, key.record);
    invariant(
      this.timeMs > (latestWriteTimeMs(key.record) ?? -1) || this.timeMs === TIME_MS_MAX,
      'rule 3 of merging: the time of a write is above all times in the record',
    );
    this.#keyLevelChanges = key.parts.changes;
    this.siblings = key.record.siblings;
    // If a count arrives after the put that replaced it, readers derive a mark for it, under the put's dot. Store such
    // marks now, under this write's dot.
    this.renewMarks(key.parts.derivedMarks);
    this.#dropEndedValues();
    this.#dropEndedChanges();
    this.#hide(losersWithDots);
    invariant(
      key.values.length > 0 || this.#hasOnlyTombstonesAndMarks(),
      'rule 2 of merging: a write on an absent key keeps nothing that could show again',
    );
  }

  get keyLevelChanges(): readonly CrdtEntry[] {
    return this.#keyLevelChanges;
  }

  /** The properties shared by every change of this write. */
  newChangeProperties(path: Path): Pick<CrdtEntry, 'path' | 'dot' | 'timeMs' | 'incarnation'> {
    return { path, dot: this.writeStamp.dot, timeMs: this.timeMs, incarnation: this.writeStamp.incarnation };
  }

  /** The kept changes of a path, excluding the field changes that this write has added. */
  changesAt(path: Path): readonly CrdtEntry[] {
    return path === KEY_PATH
      ? this.#keyLevelChanges
      : this.key.parts.table.at(path).filter((one) => !this.isDropped(one));
  }

  isDropped(fieldChange: CrdtEntry): boolean {
    return this.#droppedFields.has(fieldChange);
  }

  add(change: CrdtEntry): void {
    // A replica that had seen an older dot would treat the change as replaced.
    invariant(sameDot(change.dot, this.writeStamp.dot), 'rule 1 of merging: a new change has the dot of its write');
    invariant(
      change.kind !== 'ttl' || !this.#keyLevelChanges.some(({ kind }) => kind === 'ttl'),
      'rule 6 of merging: a TTL replaces those that its writer has seen',
    );
    invariant(
      change.kind !== 'ttl' || !change.isDefaultTtl || this.key.values.length === 0,
      'rule 6 of merging: only an absent key gets an implied TTL',
    );
    invariant(
      change.kind !== 'stamp' || this.key.values.length > 0,
      'rule 5 of merging: an edit of the fields of an absent key writes a creation',
    );
    if (change.path === KEY_PATH) this.#keyLevelChanges = [change, ...this.#keyLevelChanges];
    else this.#addedFields.push(change);
  }

  /**
   * Drops changes, and leaves a mark for each count of another store. Marks among `changes` are not dropped, because
   * their counts may still be incremented.
   */
  drop(changes: Iterable<CrdtEntry>): void {
    for (const change of changes) {
      if (change.kind === 'mark') continue;
      this.#remove(change);
      const { store, sequence } = change.dot;
      if (change.kind === 'count' && store !== this.writeStamp.dot.store)
        this.addMark(change.path, store, { sequence, total: change.total });
    }
  }

  /**
   * Records that this write replaces the count of the store `countStore` up to the given total, unless an existing mark
   * already covers it. `isInexact` means that the client may have seen less than that total.
   */
  addMark(path: Path, countStore: StoreId, { sequence: upTo, total }: Total, isInexact?: boolean): void {
    const name = `${countStore} ${path}`;
    const newMark = this.#marks.get(name);
    const existingMarks = this.changesAt(path).filter((one) => one.kind === 'mark' && one.countStore === countStore);
    if ((lastMarkOf(countStore, newMark ? [newMark, ...existingMarks] : existingMarks)?.upTo ?? 0) >= upTo) return;
    for (const mark of existingMarks) this.#remove(mark);
    this.#marks.set(name, {
      kind: 'mark',
      path,
      dot: this.writeStamp.dot,
      timeMs: this.timeMs,
      countStore,
      upTo,
      total,
      isInexact,
    });
  }

  /**
   * Gives the marks among `changes` the dot of this write. A merge drops a change if the other replica lacks it and has
   * seen its dot (rule 1). No replica has seen the new dot, so the marks survive.
   */
  renewMarks(changes: Iterable<CrdtEntry>): void {
    for (const mark of changes) {
      if (mark.kind !== 'mark' || isLegacyChange(mark)) continue;
      this.#remove(mark);
      this.addMark(mark.path, mark.countStore, { sequence: mark.upTo, total: mark.total }, mark.isInexact);
    }
  }

  /** Moves values that readers never saw to the ledger, if the namespace has one. */
  #hide(values: readonly WholeValue[]): void {
    const { ledgerPolicy, compression } = this.rules;
    if (!ledgerPolicy) return;
    for (const { dot, timeMs, body, contentType, expiresAtMs, session } of values) {
      const sibling = { dot, timeMs, ...storedFormOf({ body, contentType }, compression), expiresAtMs, session };
      this.#newLedgerEntries.push(ledgerEntryOf(sibling, this.timeMs, this.writeStamp.wallMs, ledgerPolicy));
    }
  }

  /** The new record. `seen` is the vector of the client's context. */
  buildRecord(seen: VersionVector = EMPTY_VECTOR): VersionedRecord {
    const { record, parts } = this.key;
    const { dot } = this.writeStamp;
    // The next write derives its timestamp only from the latest sibling and the latest key-level change.
    invariant(
      this.siblings[0]?.timeMs === this.timeMs || this.#keyLevelChanges[0]?.timeMs === this.timeMs,
      'rule 3 of merging: a write leaves its time in a value or in a change of the key itself',
    );
    // A legacy mark would vanish with the sibling that stores it, so it is rewritten as an ordinary mark.
    for (const change of this.#keyLevelChanges)
      if (change.kind === 'mark' && isLegacyChange(change) && !this.#keepsSibling(change.dot)) {
        this.#remove(change);
        this.addMark(KEY_PATH, change.countStore, { sequence: change.upTo, total: change.total });
      }
    for (const mark of this.#marks.values()) this.add(mark);
    // Once a count of this store is fully replaced, the store's next increment starts a new count. So the old count and
    // its mark can go. This handles the key's counter, and `withoutFinished` handles the fields.
    for (const change of findDroppableChanges(dot.store, this.#keyLevelChanges)) this.#remove(change);

    // Keep the siblings that store the legacy counts which this write has not dropped.
    const legacyCounts = this.#keyLevelChanges.filter((change) => change.kind === 'count' && isLegacyChange(change));
    const legacyCountSiblings =
      legacyCounts.length === 0
        ? []
        : record.siblings.filter((one) => legacyCounts.some((count) => sameDot(count.dot, one.dot)));
    const siblings = [...this.siblings, ...legacyCountSiblings].sort(compareSiblings);
    const removed = new Set([...parts.table.keyLevelChanges, ...this.#droppedFields]);
    const changes = parts.table.with(removed, [
      ...this.#keyLevelChanges.filter((change) => !isLegacyChange(change)),
      ...this.#addedFields,
    ]);
    const vector = withDot(join(record.vector, seen), dot);
    // A loser may have been kept as a sibling too, and a record must not contain the same dot twice.
    const newLedgerEntries = this.#newLedgerEntries.filter(
      (entry) => !siblings.some((one) => sameDot(one.dot, entry.sibling.dot)),
    );
    const ledger = mergeLedgers(record.ledger, newLedgerEntries, this.timeMs);
    return withChanges({ vector, siblings, ledger }, withoutFinished(changes, dot.store));
  }

  /** Whether the draft keeps no value, and no key-level change but marks. Legacy siblings are ignored. */
  #hasOnlyTombstonesAndMarks(): boolean {
    return (
      this.siblings.every((one) => one.body === null || !isOrdinarySibling(one)) &&
      this.#keyLevelChanges.every(({ kind }) => kind === 'mark')
    );
  }

  #keepsSibling(dot: Dot): boolean {
    return this.siblings.some((sibling) => sameDot(sibling.dot, dot));
  }

  #remove(change: CrdtEntry): void {
    if (change.path === KEY_PATH) this.#keyLevelChanges = this.#keyLevelChanges.filter((other) => other !== change);
    else this.#droppedFields.add(change);
  }

  /**
   * Drops expired and losing values, with one exception. A loser's writer may have replaced field changes that have yet
   * to reach this store. Only the loser records that, so it stays until they arrive, or they would become visible.
   */
  #dropEndedValues(): void {
    const { key } = this;
    if (this.siblings.length === 0) return;
    const losers = key.viewOptions.isLww ? hiddenSiblings(key) : [];
    this.#hide(losers);
    const keptSiblings = [
      ...key.values.flatMap(({ sources }) => sources),
      ...key.parts.siblings.filter(({ body }) => body === null),
      ...losers.filter(({ dot }) => key.values.length > 0 && awaitsLateChanges(key.record, dot)),
    ];
    this.siblings = this.siblings.filter(({ dot, contentType }) =>
      contentType === LIFETIME ? key.values.length > 0 : keptSiblings.some((one) => sameDot(one.dot, dot)),
    );
  }

  /**
   * Drops the changes that readers no longer see:
   * - changes from an earlier lifetime of the key;
   * - *late* changes, which arrived after the write that replaced them. The values that they produce go to the ledger;
   * - counts that are no longer visible, and the TTLs of an absent key;
   * - the changes of an object that is gone: its fields, and its *stamp*, the key-level change that records the
   *   object's `type` and its last edit.
   */
  #dropEndedChanges(): void {
    const { values, counts, parts } = this.key;
    this.drop(parts.pastIncarnationChanges);
    this.#hide(valuesFromLateChanges(this.key));
    this.drop(parts.lateChanges);
    for (const change of parts.changes) {
      if (change.kind === 'count' && !counts.includes(change)) this.drop([change]);
      else if (change.kind === 'ttl' && values.length === 0) this.drop([change]);
      else if ('type' in change && !values.some(({ object }) => object?.type === change.type))
        this.drop([change, ...decodePageChanges(parts.table.pagesOfFields(rootPathOf(change.type)))]);
    }
  }
}

type Content = Pick<WholeValue, 'body' | 'contentType'>;

/** Compresses a visible value for storage if it is large. */
export function storedFormOf(shown: Content, { compress }: Compression): Content {
  const { body, contentType } = shown.contentType === COMPRESSED ? shown : compress(shown);
  return { body, contentType };
}

/**
 * Drops the field counts of `store` that are fully replaced, and their marks. The table is split into pages, and only
 * the pages that have such a mark are decoded.
 */
function withoutFinished(changes: CrdtTable, store: StoreId): CrdtTable {
  const pages = changes.pagesOfFields().filter(({ summary }) => summary.storesWithFinishedMarks.includes(store));
  if (pages.length === 0) return changes;
  return changes.with(
    new Set([...groupByPath(decodePageChanges(pages))].flatMap((group) => findDroppableChanges(store, group))),
    [],
  );
}
