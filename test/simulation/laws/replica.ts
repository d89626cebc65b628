import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Context } from '@meridian/core/record/causality/context';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord, readRecordDeadAtMs } from '@meridian/core/record/codec/record-codec';
import { checkChanges } from '@meridian/core/record/entries/check-changes';
import type { Sibling, VersionedRecord } from '@meridian/core/record/entries/record';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { parseFieldPath } from '@meridian/core/record/values/paths';
import { contextAfterWrite, contextOfValue, contextOfWholeRecord } from '@meridian/core/record/view/contexts';
import { hiddenValues } from '@meridian/core/record/view/hidden-values';
import { KeyView } from '@meridian/core/record/view/key-view';
import { findOverruledRemovals } from '@meridian/core/record/view/overruled';
import { shownValues, type WholeValue } from '@meridian/core/record/view/whole-values';
import { RecordWriter } from '@meridian/core/record/write/record-writer';
import { baseRecordForNewKey } from '@meridian/core/replication/gc';

/** One store's copy of a key. It is the only part of this check that touches records and contexts. */
export class Replica {
  bytes: Uint8Array | undefined;
  readonly nowMs: () => number;
  readonly #store: StoreId;
  readonly #isLww: boolean;
  #sequence = 0;
  #removed = EMPTY_VECTOR;

  constructor(at: number, isLww: boolean, nowMs: () => number) {
    this.#store = `store${at}.a` as StoreId;
    this.#isLww = isLww;
    this.nowMs = nowMs;
  }

  get record(): VersionedRecord | undefined {
    return this.bytes && decodeRecord(this.bytes);
  }

  get #showing() {
    return { nowMs: this.nowMs(), isLww: this.#isLww, decompress: NO_COMPRESSION.decompress };
  }

  values(): readonly WholeValue[] {
    return shownValues(this.record, this.#showing);
  }

  overruled(winner: WholeValue | undefined) {
    const removals = winner ? findOverruledRemovals(this.record!, winner, this.#showing) : [];
    return removals.map(({ dot, path }) => ({ at: Number(/\d+/.exec(dot.store)), path: parseFieldPath(path) }));
  }

  ledger(): readonly Sibling[] {
    const record = this.#isLww ? this.record : undefined;
    if (!record) return [];
    return [...hiddenValues(new KeyView(record, this.#showing)), ...record.ledger.map(({ sibling }) => sibling)];
  }

  /** The context of the value with this rank, or of the whole key. */
  context(rank: number | undefined): Context {
    return rank === undefined
      ? contextOfWholeRecord(this.record)
      : contextOfValue(this.record!, this.values()[rank]!, NO_COMPRESSION.decompress);
  }

  /** The context in the response to this store's last write. */
  contextAfter(sent: Context): Context {
    return contextAfterWrite(this.record!, sent, { store: this.#store, sequence: this.#sequence as Sequence });
  }

  write<Result>(act: (writer: RecordWriter) => Result): { readonly answer: Result; readonly isStored: boolean } {
    const writer = new RecordWriter(this.record ?? baseRecordForNewKey(this.#removed), {
      firstDot: { store: this.#store, sequence: (this.#sequence + 1) as Sequence },
      wallMs: this.nowMs(),
      session: EMPTY_VECTOR,
      ledgerPolicy: this.#isLww ? { keepMs: 1e9 } : undefined,
      compression: NO_COMPRESSION,
    });
    const response = act(writer);
    const { record, dotsUsed } = writer;
    if (dotsUsed > 0) this.bytes = encodeRecord(record!);
    // An import must accept all that a store writes.
    if (dotsUsed > 0 && record?.changes) checkChanges(this.record!.changes!, record.vector);
    this.#sequence += dotsUsed;
    return { answer: response, isStored: dotsUsed > 0 };
  }

  /** What this store would hold after it has merged these records. */
  mergedWith(...others: readonly Replica[]): Uint8Array | undefined {
    return others.reduce((held, { bytes, record }) => {
      if (!record) return held;
      const merged = mergeRecords(held && decodeRecord(held), record, this.#removed);
      return !merged.changed ? held : merged.equalsIncoming ? bytes : encodeRecord(merged.record);
    }, this.bytes);
  }

  remove(): void {
    this.#removed = this.record?.vector ?? this.#removed;
    this.bytes = undefined;
  }
}

export function isDead(bytes: Uint8Array | undefined, nowMs: number): boolean {
  return !bytes || (readRecordDeadAtMs(bytes) ?? Number.POSITIVE_INFINITY) <= nowMs;
}

/** Clocks that differ end a value in the ledger at different moments. Until the next comparison, one replica may then still list it. */
export function withoutEndingLosers(bytes: Uint8Array | undefined): Uint8Array | undefined {
  const record = bytes && decodeRecord(bytes);
  return (
    record && encodeRecord({ ...record, ledger: record.ledger.filter(({ sibling }) => sibling.expiresAtMs === null) })
  );
}
