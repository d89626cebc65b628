import type { RecordKey } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { DeltaRows } from '@meridian/core/protocol/extra-fields';
import type { RowEntries } from '@meridian/core/protocol/message-fields';
import { deltaOf } from '@meridian/core/replication/delta';
import { deadFromMs } from '@meridian/core/replication/stored-record';
import type { Peer } from '../cluster/peer.ts';
import { SMALL_BYTES } from '../runtime/limits.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { baseIn, gatewayOf, lastWriteIn } from './row-sources.ts';
import { StreamBases, type StreamName } from './stream-bases.ts';

export type ShortenDependencies = ClusterView &
  Pick<NodeContext, 'cacheLimits' | 'bootstrap' | 'clusterClock' | 'hashes' | 'links' | 'localStore'>;

interface Stream extends StreamName {
  readonly isBootstrap: boolean;
}

/**
 * Replaces the large rows of a batch for another region with deltas, where the follower should have a base:
 * - A changed record is based on its key's last record in this stream, or on the record that it replaced.
 * - A register is based on its own value, which consensus has already delivered to the follower.
 * - Any other row is based on itself if a neighbour of the follower (another store in its region)
 * receives it whole, or already has it. So the row is sent to each region only once.
 * `expand-rows.ts` is the receiving end.
 */
export class RowShortener {
  readonly #context: ShortenDependencies;
  readonly #sent: StreamBases;
  /** Caches the last delta of each row, because most rows go to several followers. */
  #deltas = new WeakMap<Uint8Array, { readonly earlier: Uint8Array; readonly delta: Uint8Array | undefined }>();

  constructor(context: ShortenDependencies) {
    this.#context = context;
    this.#sent = new StreamBases(context.cacheLimits.streamBaseBytesMax);
  }

  /** Returns `undefined` if all rows stay whole. */
  shorten(stream: Stream, whole: RowEntries): { readonly rows: RowEntries; readonly deltas: DeltaRows } | undefined {
    const { links, peers, self, store } = this.#context;
    const peer = peers.get(stream.node);
    if (!peer || peer.region === self.region) return undefined;
    const deltas: DeltaRows[number][] = [];
    const rows = whole.map((entry, at) => {
      const [key, row] = entry;
      if (row.length < links.limits.deltasFromBytes) {
        this.#sent.forget(key);
        return entry;
      }
      const change = stream.isBootstrap ? undefined : this.#changeOf(stream, key, row);
      if (!stream.isBootstrap && (change || row.length >= SMALL_BYTES))
        this.#sent.keepIfNewer(stream, key, { row, sequence: lastWriteIn(row, store.id), isOnlyAtOrigin: !change });
      const delta = change ?? (this.#isAtNeighbour(peer, key) ? this.#deltaOn(row, row) : undefined);
      if (!delta) return entry;
      deltas.push([at, !change, lastWriteIn(row, store.id)]);
      return [key, delta] as const;
    });
    return deltas.length > 0 ? { rows, deltas } : undefined;
  }

  /** The follower had no base for these records, and has fetched them. The next deltas are based on them. */
  onFetched(stream: StreamName, rows: RowEntries): void {
    for (const [key, row] of rows)
      this.#sent.keep(stream, key, { row, sequence: lastWriteIn(row, this.#context.store.id) });
  }

  /** Clears the delta cache, because a record that is kept as a base must not keep its own base in memory. */
  onTick(): void {
    this.#deltas = new WeakMap();
  }

  #changeOf(stream: Stream, key: RecordKey, row: Uint8Array): Uint8Array | undefined {
    if (isRegisterBytes(row)) return this.#deltaOn(row, row);
    const { localStore, clusterClock } = this.#context;
    const sent = this.#sent.get(stream, key);
    const replaced = localStore.replaced.baseOf(row);
    if (!sent || sent.isOnlyAtOrigin) {
      if (replaced || !sent) return this.#deltaOn(replaced, row);
      const mayBeRemoved = (deadFromMs(sent.row) ?? Number.POSITIVE_INFINITY) <= clusterClock.wallMs();
      return mayBeRemoved ? undefined : this.#deltaOn(sent.row, row);
    }
    const delta = this.#deltaOn(sent.row, row);
    if (delta && delta.length < SMALL_BYTES) return delta;
    // That delta repeats what other stores have written since, which the follower receives from those stores anyway.
    const own = this.#deltaOn(replaced, row);
    return own && 2 * own.length < (delta ?? row).length ? own : (delta ?? own);
  }

  #isAtNeighbour({ region, storeName }: Peer, key: RecordKey): boolean {
    return (gatewayOf(this.#context, key, region) ?? storeName) !== storeName;
  }

  #deltaOn(earlier: Uint8Array | undefined, row: Uint8Array): Uint8Array | undefined {
    if (!earlier) return undefined;
    const known = this.#deltas.get(row);
    if (known?.earlier === earlier) return known.delta;
    const base = baseIn(earlier);
    const delta = base && deltaOf(base, row, this.#context.hashes.bytes);
    // Otherwise each version of a hot key would keep the previous version in memory until the next tick.
    this.#deltas.delete(earlier);
    this.#deltas.set(row, { earlier, delta });
    return delta;
  }
}
