import { NO_SEQUENCE } from '@meridian/core/base/ids';
import type { Clock } from '../../../ports/clock.ts';
import type { Log } from '../../../ports/log.ts';
import type { Store } from '../../../ports/store.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { Peers } from '../../cluster/peers.ts';

interface Dependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly peers: Peers;
  readonly store: Store;
}

/** After a store has taken a new id, each of its nodes learns that id within this time, or reports that its database is unreachable. */
const AGREE_MS = 4_000;

/**
 * Detects that running nodes of one store use different databases, by the different store ids that they report.
 * The check at startup (`rejectEmptyDatabase`) misses this if the nodes cannot reach each other then.
 */
export class DatabaseMismatchDetector {
  /** Whether this node is the one that must stop serving, because it started on an empty database that the other node never used. */
  isOnWrongEmptyDatabase = false;
  /** A description of the problem for operators. */
  problem: string | undefined;
  readonly #context: Dependencies;
  readonly #beganEmpty: boolean;
  /** The peers that have reported this node's store id at some time, and so have used the same database. */
  readonly #peersOnceOnSameDatabase = new WeakSet<Peer>();
  /** For each peer that reports another store id: both ids, and since when they have differed. */
  readonly #mismatches = new WeakMap<Peer, { readonly ids: string; readonly sinceMs: number }>();

  constructor(context: Dependencies) {
    this.#context = context;
    this.#beganEmpty = context.store.sequence === NO_SEQUENCE;
  }

  onTick(): void {
    const { peers, log } = this.#context;
    const peersOnOtherDatabase = peers.nodesSharingOwnStore().filter((peer) => this.#usesOtherDatabase(peer));
    this.isOnWrongEmptyDatabase =
      this.#beganEmpty && peersOnOtherDatabase.some((peer) => !this.#peersOnceOnSameDatabase.has(peer));
    const problem =
      peersOnOtherDatabase[0] &&
      `it uses a different database than ${peersOnOtherDatabase[0].node}, although they share a store: point all their database URLs to the correct database, and restart the nodes that use the wrong one`;
    if (problem && !this.problem)
      log.error(
        { event: 'store.databases_differ', reason: problem },
        'nodes that share this store are connected to different databases; correct the database URL and restart the affected nodes',
      );
    this.problem = problem;
  }

  #usesOtherDatabase(peer: Peer): boolean {
    const { clock, peers, store } = this.#context;
    if (peer.storeId === store.id) this.#peersOnceOnSameDatabase.add(peer);
    if (peer.storeId === store.id || !peer.isServing || !peers.isLive(peer) || !store.shared?.isResponding) {
      this.#mismatches.delete(peer);
      return false;
    }
    const ids = `${store.id} ${peer.storeId}`;
    const mismatch = this.#mismatches.get(peer);
    // Both ids must be confirmed `AGREE_MS` later: the peer's by a report, and this node's by a read of the database.
    if (mismatch?.ids === ids)
      return Math.min(peer.reportedAtMs, store.shared.metadataAsOfMs) - mismatch.sinceMs >= AGREE_MS;
    this.#mismatches.set(peer, { ids, sinceMs: clock.monotonicMs() });
    return false;
  }
}
