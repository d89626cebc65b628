import { backoffMs } from '@meridian/core/base/backoff';
import { splitIntoGroups } from '@meridian/core/base/groups';
import {
  type NodeName,
  namespaceIdOf,
  type RecordKey,
  type Sequence,
  type StoreId,
  storeNameOf,
} from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Message } from '@meridian/core/protocol/messages';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import { applyDelta, deltaTargetLength } from '@meridian/core/replication/delta';
import { MESSAGE_BYTES_MAX } from '../../ports/transport.ts';
import type { Peer } from '../cluster/peer.ts';
import { FLOW } from '../links/traffic.ts';
import { LARGE_BYTES, STREAM_STALL_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { fetchDifferences } from './fetch-differences.ts';
import { decodeLastWriteSequence, extractDeltaBase, gatewayOf } from './row-sources.ts';
import { StreamBases, type StreamId } from './stream-bases.ts';

// To save bandwidth between regions, the *origin* (the store that sends a replication stream) may send a row as a
// *delta* against a *base*: bytes that the receiver can find in its own region. `shorten-rows.ts` makes the deltas, and
// this file turns them back into whole rows. There are three kinds of base:
// - For a changed record: an earlier record of the key, usually the last one that this stream delivered.
// - For a register: its value, which the Paxos accept request delivers.
// - The same row at a *neighbour*, another store of this region. Only one replica per region, the key's *gateway*, is
//   sent the whole row, and the others fetch it from there.

export type ExpandDependencies = Pick<
  NodeContext,
  'bootstrap' | 'cacheLimits' | 'calls' | 'catalog' | 'clock' | 'hashes' | 'links' | 'localStore' | 'peers' | 'self'
>;

/** How long to wait for a delta's base that should be in flight, while no other base arrives. After that, the whole row is fetched. */
const WAIT_MS_MAX = 15_000;
/**
 * The pauses between two attempts to find a base. A neighbour usually
 * has a row one disk sync after this node has received its delta.
 */
const PAUSE_MS = { min: 2, max: 250 };
/** A neighbour that failed to supply a row in time is not waited for again for this long. Its disk may be full. */
const DISTRUST_MS = 60_000;
/** The limits of one call that fetches rows. */
const FETCH_MAX = { keys: 1_000, bytes: 1024 * 1024 };

/** The stream that the batches belong to. */
export interface SourceStream extends StreamId {
  /** The origin's id. */
  readonly storeId: StoreId;
  /** Whether the stream is still copying all of the origin's records, and not only the origin's own writes. */
  readonly isBootstrap: boolean;
  /** False once the stream has been stopped or requested again. */
  isCurrent(): boolean;
}

/** A row of a batch. */
interface Row {
  readonly key: RecordKey;
  /** The last sequence of the row's batch. */
  readonly upTo: Sequence;
  /** The bytes as they arrived: a delta, or the whole row. */
  readonly receivedBytes: Uint8Array;
  /** The previous row with the same key, among the batches that are expanded together. */
  readonly previousRow: Row | undefined;
  /** Whether the origin has sent the row to a neighbour, from which this store should fetch it. */
  readonly isAtNeighbour: boolean;
  /** The sequence of the origin's last write in the record, or 0 if the batch does not state it. */
  readonly sequence: number;
  /** The reconstructed row, once it is known. */
  wholeRow: Uint8Array | undefined;
}

/**
 * Expands deltas in up to three steps:
 * 1. Tries every base that is available in this region, and waits for those that are still on their way. Guessing is
 *    safe, because a delta carries the hash of the row that it must produce.
 * 2. For a changed record, asks the origin for a new delta, against this store's own record.
 * 3. Fetches the whole row from the origin.
 * Steps 2 and 3 give the origin's current row, which includes all writes of the row that was sent.
 */
export class RowExpander {
  readonly #context: ExpandDependencies;
  /** The last row that each stream has delivered for a key. The next delta for the key may be based on it. */
  readonly #streamBases: StreamBases;
  readonly #distrustedUntilMs = new WeakMap<Peer, number>();

  constructor(context: ExpandDependencies) {
    this.#context = context;
    this.#streamBases = new StreamBases(context.cacheLimits.streamBaseBytesMax);
  }

  /**
   * Returns the same batches with whole rows, or `undefined` if the origin has removed one of the rows
   * since. The stream must then be requested again.
   * @throws CallFailed, MeridianError
   */
  async expand(
    source: SourceStream,
    batches: readonly Message<'replicationBatch'>[],
  ): Promise<Message<'replicationBatch'>[] | undefined> {
    const latest = new Map<RecordKey, Row>();
    const byBatch = batches.map((batch) => parseBatchRows(batch, latest));
    const rows = byBatch.flat();
    await this.#resolveFromNearbyBases(source, rows.filter(isUnresolved));
    if (!source.isCurrent()) return undefined;
    await this.#fetchAsDifferences(source, rows.filter(isUnresolved).filter(isBasedOnStream));
    const unresolved = rows.filter(isUnresolved);
    const fetched = await this.#fetch(source.node, unresolved);
    for (const row of unresolved) row.wholeRow = fetched.get(row.key);
    if (unresolved.some(isUnresolved)) return undefined;
    return batches.map((batch, at) => {
      const wholeRows = (byBatch[at] as Row[]).map(({ key, wholeRow }) => [key, wholeRow as Uint8Array] as const);
      return { ...batch, rows: wholeRows, deltas: undefined };
    });
  }

  /** Retries `#tryBases` while some base may still arrive. Gives up after `WAIT_MS_MAX` without progress. */
  async #resolveFromNearbyBases(source: SourceStream, all: readonly Row[]): Promise<void> {
    const { clock } = this.#context;
    let progressAtMs = clock.monotonicMs();
    for (let [unresolved, attempts] = [all, 0]; unresolved.length > 0 && source.isCurrent(); attempts++) {
      const { rows, neighbours } = await this.#tryBases(source, unresolved);
      if (rows.length < unresolved.length) [progressAtMs, attempts] = [clock.monotonicMs(), 0];
      if (clock.monotonicMs() - progressAtMs >= WAIT_MS_MAX) {
        for (const peer of neighbours) this.#distrustedUntilMs.set(peer, clock.monotonicMs() + DISTRUST_MS);
        return;
      }
      unresolved = rows;
      if (unresolved.length > 0) await sleep(clock, backoffMs(attempts, PAUSE_MS.min, PAUSE_MS.max));
    }
  }

  /**
   * Tries the bases that are available now. Returns the rows worth waiting for, and the neighbours that they wait for.
   */
  async #tryBases(
    source: SourceStream,
    unresolved: readonly Row[],
  ): Promise<{ rows: readonly Row[]; neighbours: readonly Peer[] }> {
    const { localStore, links, catalog } = this.#context;
    // A register's delta can overtake the large accept request that carries its base. The link knows only that some
    // request from the origin's node is still in transit, so assume that it is that accept request.
    const isAcceptArriving = links.isArriving(source.node, FLOW.requests);
    const localRows = await localStore.readAllBytes(unresolved.map(({ key }) => key));
    for (const [at, row] of unresolved.entries()) {
      if (isBasedOnStream(row)) this.#expandFromStreamBase(source, row, localRows[at]);
      else this.#tryRowsAsBase(row, row.previousRow?.wholeRow, localRows[at]);
      // The base may also be a value that this store has recently rejected or replaced.
      this.#tryBase(row, localStore.recentValues.get(row.key)?.bytes);
      this.#tryRowsAsBase(row, ...localStore.recentValues.earlierRows(row.key));
    }
    const stillUnresolved = unresolved.filter(isUnresolved);
    const byNeighbour = Map.groupBy(stillUnresolved, (row) => this.#neighbourFor(row));
    const rowsAwaitingAccept = stillUnresolved.filter(
      ({ key, isAtNeighbour }) => isAcceptArriving && !isAtNeighbour && isStrong(catalog, key),
    );
    // The request in transit may be for another key. So wait for it only if the whole rows are too large to fetch
    // cheaply.
    const acceptedBytes = rowsAwaitingAccept.reduce(
      (sum, { receivedBytes }) => sum + deltaTargetLength(receivedBytes),
      0,
    );
    const awaited = new Set(acceptedBytes >= LARGE_BYTES ? rowsAwaitingAccept : []);
    const neighbours: Peer[] = [];
    for (const [peer, rows] of byNeighbour) {
      if (!peer) continue;
      const rowsOnWayToNeighbour = rows.filter((row) => this.#mayStillReceive(peer, source, row));
      const neighbourRows = await this.#fetch(peer.node, rows).catch(() => undefined);
      if (!neighbourRows) continue;
      for (const row of rows) this.#tryRowsAsBase(row, row.previousRow?.wholeRow, neighbourRows.get(row.key));
      const lateRows = rowsOnWayToNeighbour.filter(
        (row) => isUnresolved(row) && isNeighbourRowOlder(neighbourRows.get(row.key), source.storeId, row),
      );
      for (const row of lateRows) awaited.add(row);
      if (lateRows.length > 0) neighbours.push(peer);
    }
    // A row may be based on the previous row, which a neighbour has only just supplied, or which is still awaited.
    for (const row of stillUnresolved) {
      this.#tryRowsAsBase(row, row.previousRow?.wholeRow);
      if (row.previousRow && awaited.has(row.previousRow)) awaited.add(row);
    }
    return { rows: stillUnresolved.filter((row) => isUnresolved(row) && awaited.has(row)), neighbours };
  }

  #expandFromStreamBase(source: SourceStream, row: Row, localRow: Uint8Array | undefined): void {
    const { key, sequence } = row;
    const last = this.#streamBases.get(source, key);
    // The cached record may be as new as this row, or newer, if it was fetched from the origin while this row was in
    // flight. It then includes this row's writes, and can take its place.
    if (last && last.sequence >= sequence) row.wholeRow = last.row;
    this.#tryRowsAsBase(row, last?.row, row.previousRow?.wholeRow, localRow);
    if (row.wholeRow) this.#streamBases.keepIfNewer(source, key, { row: row.wholeRow, sequence });
  }

  /** Fetches rows from the origin as deltas against this store's own records, and caches them as the next bases. */
  async #fetchAsDifferences(source: SourceStream, rows: readonly Row[]): Promise<void> {
    const calls = [...groupKeysForFetch(rows)].map((keys) =>
      fetchDifferences(this.#context, source.node, keys, source.stream),
    );
    const fetched = new Map((await Promise.all(calls)).flat());
    for (const [key, row] of fetched)
      this.#streamBases.keep(source, key, { row, sequence: decodeLastWriteSequence(row, source.storeId) });
    for (const row of rows) row.wholeRow = fetched.get(row.key);
  }

  /** Like `#tryBase`, for stored rows. A record is a base as it is, and a register contributes its accepted value. */
  #tryRowsAsBase(row: Row, ...candidates: readonly (Uint8Array | undefined)[]): void {
    for (const candidate of candidates)
      if (candidate && isUnresolved(row)) this.#tryBase(row, extractDeltaBase(candidate));
  }

  /** Applies the row's delta to `base`, and sets `row.wholeRow` if the result has the delta's hash. */
  #tryBase(row: Row, base: Uint8Array | undefined): void {
    if (base && isUnresolved(row))
      row.wholeRow = applyDelta(base, row.receivedBytes, this.#context.hashes.bytes, MESSAGE_BYTES_MAX);
  }

  #neighbourFor({ key, isAtNeighbour }: Row): Peer | undefined {
    const { peers, self } = this.#context;
    const gateway = isAtNeighbour ? gatewayOf(this.#context, key, self.region) : undefined;
    return gateway === undefined || gateway === self.store ? undefined : peers.bestNodeOfStore(gateway);
  }

  /**
   * Whether the origin may still send the row to the neighbour: the neighbour can reach the origin, and has not yet
   * merged the origin's writes up to the row's batch. But if this store is bootstrapping, it is copying old rows, which
   * the origin does not send again to a neighbour that has finished its own bootstrap.
   */
  #mayStillReceive(neighbour: Peer, { storeId, isBootstrap }: SourceStream, { upTo }: Row): boolean {
    const isTrusted = (this.#distrustedUntilMs.get(neighbour) ?? 0) <= this.#context.clock.monotonicMs();
    const isCutOff = neighbour.layout?.unreachable.includes(storeNameOf(storeId));
    return (
      isTrusted &&
      !isCutOff &&
      !(isBootstrap && neighbour.isBootstrapped) &&
      sequenceIn(neighbour.claims, storeId) < upTo
    );
  }

  async #fetch(node: NodeName, rows: readonly Row[]): Promise<ReadonlyMap<RecordKey, Uint8Array>> {
    // Allow the time after which a silent stream counts as stalled, plus a round trip.
    const timeout = { timeoutMs: STREAM_STALL_MS + (this.#context.peers.get(node)?.rttMs ?? 0) };
    const calls = [...groupKeysForFetch(rows)].map((keys) =>
      this.#context.calls.call(node, 'stream', timeout, { kind: 'fetch', keys }),
    );
    return new Map((await Promise.all(calls)).flat());
  }
}

function isStrong(catalog: NodeContext['catalog'], key: RecordKey): boolean {
  const namespace = catalog.byId(namespaceIdOf(key));
  return typeof namespace === 'object' && namespace.mode === 'strong';
}

/** Whether the delta's base is the key's previous record in the same stream, which both ends cache in `StreamBases`. */
function isBasedOnStream({ isAtNeighbour, sequence }: Row): boolean {
  return !isAtNeighbour && sequence > 0;
}

function isUnresolved({ wholeRow }: Row): boolean {
  return wholeRow === undefined;
}

function parseBatchRows(batch: Message<'replicationBatch'>, latest: Map<RecordKey, Row>): Row[] {
  const deltas = new Map(batch.deltas?.map((delta) => [delta.rowIndex, delta]));
  return batch.rows.map(([key, receivedBytes], at) => {
    const delta = deltas.get(at);
    const row = {
      key,
      upTo: batch.upTo,
      receivedBytes,
      previousRow: latest.get(key),
      isAtNeighbour: delta?.isAtNeighbour ?? false,
      sequence: delta?.sequence ?? 0,
      wholeRow: delta ? undefined : receivedBytes,
    };
    latest.set(key, row);
    return row;
  });
}

/** Whether a neighbour's row is older than the row that the origin sent. If it is newer, waiting for the neighbour is pointless. */
function isNeighbourRowOlder(neighbourRow: Uint8Array | undefined, origin: StoreId, { sequence }: Row): boolean {
  return (
    neighbourRow === undefined ||
    (!isRegisterBytes(neighbourRow) && decodeLastWriteSequence(neighbourRow, origin) < sequence)
  );
}

/** Splits the rows' distinct keys into groups, one per fetch call. */
function groupKeysForFetch(rows: readonly Row[]): Generator<readonly RecordKey[]> {
  const deltas = new Map(rows.map(({ key, receivedBytes }) => [key, receivedBytes]));
  return splitIntoGroups(deltas.keys(), FETCH_MAX.keys, FETCH_MAX.bytes, (key) =>
    deltaTargetLength(deltas.get(key) as Uint8Array),
  );
}
