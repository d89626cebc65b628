import type { RecordKey } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { WireRows } from '@meridian/core/protocol/fields';
import type { DeltaRow } from '@meridian/core/protocol/messages';
import { computeDelta } from '@meridian/core/replication/delta';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { Peer } from '../cluster/peer.ts';
import { SMALL_BYTES } from '../runtime/limits.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { decodeLastWriteSequence, extractDeltaBase, gatewayOf } from './row-sources.ts';
import { StreamBases, type StreamId } from './stream-bases.ts';

export type ShortenDependencies = ClusterView &
  Pick<NodeContext, 'cacheLimits' | 'bootstrap' | 'clusterClock' | 'hashes' | 'links' | 'localStore'>;

interface Stream extends StreamId {
  readonly isBootstrap: boolean;
}

/**
 * Saves bandwidth between regions. This store (the *origin*) streams batches of rows to another store (the *follower*).
 * To *shorten* a batch is to replace its large rows with deltas, which `expand-rows.ts` turns back into rows. A delta
 * needs a *base*: bytes that the follower can find in its own region. If it finds none, it fetches the row from here.
 *
 * A *direct* delta has a base that the follower itself should have:
 * - For a record: the key's last record that this stream sent, or else the record that the write replaced here.
 * - For a register: its value, which Paxos has already delivered to the follower.
 *
 * A row without a direct delta is sent in full to one replica per region, the key's *gateway*. The other replicas in
 * that region, its *neighbours*, get a delta whose base is the gateway's row, and fetch that row from the gateway.
 */
export class RowShortener {
  readonly #context: ShortenDependencies;
  /** Each key's last record that was sent in each stream. */
  readonly #sent: StreamBases;
  /** Caches the last delta of each row, because most rows go to several followers. */
  #deltas = new WeakMap<Uint8Array, { readonly earlier: Uint8Array; readonly delta: Uint8Array | undefined }>();

  constructor(context: ShortenDependencies) {
    this.#context = context;
    this.#sent = new StreamBases(context.cacheLimits.streamBaseBytesMax);
  }

  /** Returns the rows to send, and which of them are deltas. Returns `undefined` if all rows must be sent in full. */
  shorten(
    stream: Stream,
    fullRows: WireRows,
  ): { readonly rows: WireRows; readonly deltas: readonly DeltaRow[] } | undefined {
    const { links, peers, self, store } = this.#context;
    const peer = peers.get(stream.node);
    if (!peer || peer.region === self.region) return undefined;
    const deltas: DeltaRow[] = [];
    const rows = fullRows.map((entry, at) => {
      const [key, row] = entry;
      if (row.length < links.limits.deltaBytesMin) {
        this.#sent.forget(key);
        return entry;
      }
      const directDelta = stream.isBootstrap ? undefined : this.#deltaAgainstFollowersBase(stream, key, row);
      // Cache the row as the base of the key's next delta, unless it is small and has no direct delta. The follower
      // caches only rows that arrive as direct deltas. Any other row is cached only here (`isOnlyAtOrigin`).
      if (!stream.isBootstrap && (directDelta || row.length >= SMALL_BYTES))
        this.#sent.keepIfNewer(stream, key, {
          row,
          sequence: decodeLastWriteSequence(row, store.id),
          isOnlyAtOrigin: !directDelta,
        });
      // A row's delta against itself is only a short reference, which the follower resolves with the gateway's row.
      const delta = directDelta ?? (this.#isAtNeighbour(peer, key) ? this.#deltaAgainst(row, row) : undefined);
      if (!delta) return entry;
      deltas.push({ rowIndex: at, isAtNeighbour: !directDelta, sequence: decodeLastWriteSequence(row, store.id) });
      return [key, delta] as const;
    });
    return deltas.length > 0 ? { rows, deltas } : undefined;
  }

  /** The follower had no base for these records, and has fetched them. The next deltas are based on them. */
  onFetched(stream: StreamId, rows: WireRows): void {
    for (const [key, row] of rows)
      this.#sent.keep(stream, key, { row, sequence: decodeLastWriteSequence(row, this.#context.store.id) });
  }

  /** Clears `#deltas`. Otherwise each row in `#sent` would keep in memory the `earlier` row of its cached delta. */
  onTick(): void {
    this.#deltas = new WeakMap();
  }

  /** Returns a delta against a base that the follower itself should have, or `undefined` if there is no such delta. */
  #deltaAgainstFollowersBase(stream: Stream, key: RecordKey, row: Uint8Array): Uint8Array | undefined {
    if (isRegisterBytes(row)) return this.#deltaAgainst(row, row);
    const { localStore, clusterClock } = this.#context;
    const sent = this.#sent.get(stream, key);
    const replaced = localStore.replacedRows.baseOf(row);
    // `sent` is the key's last record in this stream, and `replaced` the record that this write replaced here. If the
    // follower has not cached `sent`, it must use its stored record as the base, which more likely equals `replaced`.
    if (!sent || sent.isOnlyAtOrigin) {
      if (replaced || !sent) return this.#deltaAgainst(replaced, row);
      // Fall back to `sent`, unless it is deleted or expired, so that the follower may have garbage-collected it.
      const mayBeRemoved = (collectableFromMs(sent.row) ?? Number.POSITIVE_INFINITY) <= clusterClock.wallMs();
      return mayBeRemoved ? undefined : this.#deltaAgainst(sent.row, row);
    }
    const delta = this.#deltaAgainst(sent.row, row);
    if (delta && delta.length < SMALL_BYTES) return delta;
    // A large delta may repeat what other stores have written since, which the follower receives from them anyway.
    // So also try a delta against the record that this write replaced, and use it if it is less than half the size.
    const deltaOfWrite = this.#deltaAgainst(replaced, row);
    return deltaOfWrite && 2 * deltaOfWrite.length < (delta ?? row).length ? deltaOfWrite : (delta ?? deltaOfWrite);
  }

  /** Whether the key's gateway in the follower's region is a store other than the follower. */
  #isAtNeighbour({ region, storeName }: Peer, key: RecordKey): boolean {
    return (gatewayOf(this.#context, key, region) ?? storeName) !== storeName;
  }

  /** The delta that builds `row` from `earlier`, if there is one. Of a register, only the value serves as the base. */
  #deltaAgainst(earlier: Uint8Array | undefined, row: Uint8Array): Uint8Array | undefined {
    if (!earlier) return undefined;
    const cachedDelta = this.#deltas.get(row);
    if (cachedDelta?.earlier === earlier) return cachedDelta.delta;
    const base = extractDeltaBase(earlier);
    const delta = base && computeDelta(base, row, this.#context.hashes.bytes);
    // Evict the base's own delta, or each version of a hot key would keep the previous one in memory until the next
    // tick.
    this.#deltas.delete(earlier);
    this.#deltas.set(row, { earlier, delta });
    return delta;
  }
}
