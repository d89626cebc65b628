import { sameBytes } from '@meridian/core/base/bytes';
import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { AgedMap } from '../runtime/aged-map.ts';
import { CACHE_LIMITS } from '../runtime/limits.ts';

/** The approximate memory use of a base, in addition to its row. */
const ENTRY_BYTES = 512;

/** Identifies a stream by the node at its other end and the number of its request. */
export interface StreamId {
  readonly node: NodeName;
  readonly stream: number;
}

interface Base {
  readonly row: Uint8Array;
  /** The sequence of the last write to this record by the *origin*, the store that sends the stream. */
  readonly sequence: number;
  /**
   * Whether only the origin caches this base, because it was sent in full and not as a delta. The receiver has the
   * record only in its store, until the key changes there.
   */
  readonly isOnlyAtOrigin?: boolean;
}

/**
 * Caches each key's last record that was sent over a replication stream, so that the next version can be sent as a
 * delta against that record (its *base*). Each end of the stream keeps its own cache. The stored records cannot serve
 * as bases: while several regions write a key, no two stores hold the same record.
 */
export class StreamBases {
  readonly #byKey = new AgedMap<RecordKey, readonly (Base & StreamId)[]>();
  #bytes = 0;
  readonly #bytesMax: number;

  constructor(bytesMax = CACHE_LIMITS.streamBaseBytesMax) {
    this.#bytesMax = bytesMax;
  }

  get({ node, stream }: StreamId, key: RecordKey): Base | undefined {
    return this.#byKey.get(key)?.find((base) => base.node === node && base.stream === stream);
  }

  /**
   * Caches a base unless a newer one is cached. A receiver that lacks a base fetches the record separately, and that
   * record overtakes the batches in flight. They must not replace it, or the two ends would keep different bases.
   */
  keepIfNewer(name: StreamId, key: RecordKey, base: Base): void {
    if (base.sequence > (this.get(name, key)?.sequence ?? 0)) this.keep(name, key, base);
  }

  keep({ node, stream }: StreamId, key: RecordKey, base: Base): void {
    const basesOfOtherNodes = this.#byKey.get(key)?.filter((other) => other.node !== node) ?? [];
    const identicalBase = basesOfOtherNodes.find(({ row }) => row === base.row || sameBytes(row, base.row));
    // Copy a row that is a small view of a large buffer, because the view would keep the entire buffer in memory.
    const row =
      identicalBase?.row ?? (base.row.buffer.byteLength > 2 * base.row.length ? new Uint8Array(base.row) : base.row);
    const bases = [...basesOfOtherNodes, { ...base, row, node, stream }];
    this.forget(key);
    this.#byKey.put(key, bases);
    this.#bytes += bytesOf(bases);
    while (this.#bytes > this.#bytesMax) this.forget(this.#byKey.oldestKey as RecordKey);
  }

  forget(key: RecordKey): void {
    const bases = this.#bytes > 0 && this.#byKey.take(key);
    if (bases) this.#bytes -= bytesOf(bases);
  }
}

function bytesOf(bases: readonly Base[]): number {
  return [...new Set(bases.map(({ row }) => row))].reduce((sum, row) => sum + row.length, bases.length * ENTRY_BYTES);
}
