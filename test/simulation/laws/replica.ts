import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Context } from '@meridian/core/record/causality/context';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord, recordDeadFromMs } from '@meridian/core/record/codec/record-codec';
import { checkChanges } from '@meridian/core/record/entries/check-changes';
import type { Sibling, VersionedRecord } from '@meridian/core/record/entries/record';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { namesIn } from '@meridian/core/record/values/paths';
import { contextAfter, contextOfAll, contextOfValue } from '@meridian/core/record/view/contexts';
import { hiddenValues } from '@meridian/core/record/view/hidden-values';
import { overruledIn } from '@meridian/core/record/view/overruled';
import { ShownKey } from '@meridian/core/record/view/shown-key';
import { shownValues, type WholeValue } from '@meridian/core/record/view/whole-values';
import { RecordWriter } from '@meridian/core/record/write/record-writer';
import { recordBefore } from '@meridian/core/replication/gc';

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
    const removals = winner ? overruledIn(this.record!, winner, this.#showing) : [];
    return removals.map(({ dot, path }) => ({ at: Number(/\d+/.exec(dot.store)), path: namesIn(path) }));
  }

  ledger(): readonly Sibling[] {
    const record = this.#isLww ? this.record : undefined;
    if (!record) return [];
    return [...hiddenValues(new ShownKey(record, this.#showing)), ...record.ledger.map(({ sibling }) => sibling)];
  }

  /** The context of the value with this rank, or of the whole key. */
  context(rank: number | undefined): Context {
    return rank === undefined
      ? contextOfAll(this.record)
      : contextOfValue(this.record!, this.values()[rank]!, NO_COMPRESSION.decompress);
  }

  /** The context in the response to this store's last write. */
  contextAfter(sent: Context): Context {
    return contextAfter(this.record!, sent, { store: this.#store, sequence: this.#sequence as Sequence });
  }

  write<Result>(act: (writer: RecordWriter) => Result): { readonly answer: Result; readonly isStored: boolean } {
    const writer = new RecordWriter(this.record ?? recordBefore(this.#removed), {
      firstDot: { store: this.#store, sequence: (this.#sequence + 1) as Sequence },
      wallMs: this.nowMs(),
      session: EMPTY_VECTOR,
      ledgerPolicy: this.#isLww ? { keepMs: 1e9 } : undefined,
      compression: NO_COMPRESSION,
    });
    const response = act(writer);
    const { record, steps } = writer;
    if (steps > 0) this.bytes = encodeRecord(record!);
    // An import must accept all that a store writes.
    if (steps > 0 && record?.changes) checkChanges(this.record!.changes!, record.vector);
    this.#sequence += steps;
    return { answer: response, isStored: steps > 0 };
  }

  /** What this store would hold after it has merged these records. */
  mergedWith(...others: readonly Replica[]): Uint8Array | undefined {
    return others.reduce((held, { bytes, record }) => {
      if (!record) return held;
      const merged = mergeRecords(held && decodeRecord(held), record, this.#removed);
      return !merged.changed ? held : merged.isIncoming ? bytes : encodeRecord(merged.record);
    }, this.bytes);
  }

  remove(): void {
    this.#removed = this.record?.vector ?? this.#removed;
    this.bytes = undefined;
  }
}

export function isDead(bytes: Uint8Array | undefined, nowMs: number): boolean {
  return !bytes || (recordDeadFromMs(bytes) ?? Number.POSITIVE_INFINITY) <= nowMs;
}

/** Clocks that differ end a value in the ledger at different moments. Until the next comparison, one replica may then still list it. */
export function withoutEndingLosers(bytes: Uint8Array | undefined): Uint8Array | undefined {
  const record = bytes && decodeRecord(bytes);
  return (
    record && encodeRecord({ ...record, ledger: record.ledger.filter(({ sibling }) => sibling.expiresAtMs === null) })
  );
}
