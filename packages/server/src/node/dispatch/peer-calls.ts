import { MeridianError } from '@meridian/core/base/errors';
import { type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { flag } from '@meridian/core/base/shape';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import * as rpc from '@meridian/core/protocol/calls';
import { EXTRA, readExtraField, requestEpoch, sentPermit } from '@meridian/core/protocol/extra-fields';
import { KIND } from '@meridian/core/protocol/message-fields';
import { REQUEST_FIELD, type Request } from '@meridian/core/protocol/messages';
import { isForwardedWrite } from '../cluster/calls.ts';
import type { CallHandler, CallHandlers } from '../cluster/handlers.ts';
import type { LayoutManager } from '../layout/layout.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import { Deadline, type WritePermit } from '../runtime/deadline.ts';
import { permitExpired } from '../runtime/errors.ts';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'lifecycle' | 'peers' | 'self' | 'sleeps'>;

interface Collaborators {
  /** Compares a peer's layout with this node's, and exchanges the newer one. */
  readonly layoutNews: LayoutManager['propagation'];
  readonly namespaces: Pick<Namespaces, 'learnNamespaceOfKey'>;
}

const NO_KEYS: readonly RecordKey[] = [];
/** All single-key calls have their key at the same index, and all multi-key calls have their list of keys at the same index. */
const KEY = rpc.READ_FIELD.key;
const KEYS = rpc.REGISTER_FIELD.keys;

/**
 * Whether a call must be rejected if its caller follows an incompatible layout. These calls are always served:
 * - those that distribute the layout itself, because they must reach nodes that follow a different one;
 * - those about status, backups and subscribers, inspections of a key (`DESCRIBE`), fetches of stored rows (`FETCH`),
 *   and queries for a shared database's latest transaction (`LATEST`).
 */
function dependsOnLayout(call: rpc.Call): boolean {
  if (call[KIND] === rpc.MERGE) {
    // The layout is stored under keys of the catalog, so a `MERGE` of only such rows may be distributing it.
    const rows = call[rpc.MERGE_FIELD.rows];
    return rows.length === 0 || !rows.every(([key]) => isInCatalog(key));
  }
  if (call[KIND] === rpc.SUBSCRIBERS || call[KIND] === rpc.DESCRIBE) return false;
  return (
    call[KIND] !== rpc.FETCH && call[KIND] !== rpc.STATUS && call[KIND] !== rpc.LATEST && call[KIND] !== rpc.BACKUP
  );
}

/**
 * Dispatches other nodes' remote calls to the subsystems that handle them. It first rejects calls that
 * would be unsafe to serve: those from a retired store or an incompatible layout, and those that arrive
 * too late. A failure is returned to the caller with its error code.
 */
export class PeerCalls {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #handlers: CallHandlers;

  constructor(context: Dependencies, collaborators: Collaborators, handlers: CallHandlers) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#handlers = handlers;
  }

  /** A forwarded write has a `permit`, which expires when its caller may have stopped waiting for it. */
  onCall(from: NodeName, request: Request, permit?: WritePermit): Promise<unknown> {
    const call = request[REQUEST_FIELD.call];
    // A stopping node serves only fetches marked `isDeciding`. One replica runs a key's read-modify-writes, such as
    // increments. The replica that takes over that role sends such a fetch, so that it builds on this store's last
    // commits.
    if (this.#context.lifecycle.isStopping && !readExtraField(request, EXTRA.isDeciding, flag))
      return Promise.reject(
        new MeridianError('SHUTTING_DOWN', `The node ${this.#context.self.node} is stopping. Try another node.`),
      );
    if (this.#isReadByRetiredStore(from, call))
      return Promise.reject(
        new MeridianError(
          'REPLICA_UNAVAILABLE',
          `The store of ${from} was retired. It must bootstrap again before it can count towards a quorum.`,
        ),
      );
    if (permit?.leftMs() === 0 || this.#mayBeAbandoned(from, request)) return Promise.reject(permitExpired());
    // The epoch numbers the phases of layout changes. It is 0 until the first such change.
    const epoch = readExtraField(request, EXTRA.epoch, requestEpoch) ?? 0;
    if (epoch !== this.#context.catalog.layout.epoch && dependsOnLayout(call))
      return this.#onOtherEpoch(from, request, epoch, permit);
    // `hasDifferentPlacement`: the two nodes' layouts would put keys on different stores.
    if (epoch === 0 && this.#context.peers.get(from)?.hasDifferentPlacement && dependsOnLayout(call))
      return Promise.reject(
        new MeridianError(
          'REPLICA_UNAVAILABLE',
          `The cluster files of ${from} and ${this.#context.self.node} list different stores. Run "meridian status" to see which file is wrong, and correct it.`,
        ),
      );
    return this.#dispatch(from, request, permit);
  }

  /**
   * Whether a forwarded write may have lain unread for so long that its caller has given up. A write normally carries
   * its send time, and its `permit` settles this. The check is for writes without one, such as those before a
   * connection's first ping.
   */
  #mayBeAbandoned(from: NodeName, request: Request): boolean {
    const call = request[REQUEST_FIELD.call];
    if (!isForwardedWrite(call) || readExtraField(request, EXTRA.permit, sentPermit)?.[sentPermit.field.sentAtMs])
      return false;
    const { clock, peers, sleeps } = this.#context;
    const [peer, ms] = [peers.get(from), Math.min(request[REQUEST_FIELD.timeoutMs], PEER_TIMEOUT_MS)];
    if (!peer) return false;
    // `mayHaveWaitedUnread` detects a pause of this process, and `sleptSinceMs` a suspension of the whole machine.
    const lastContactMs = Math.max(peer.ackedPingSentAtMs, peer.connectedAtMs);
    return peers.mayHaveWaitedUnread(peer, ms) || sleeps.sleptSinceMs(lastContactMs, clock.monotonicMs()) >= ms;
  }

  /**
   * Handles a call from a node in another phase of a layout change. Adjacent phases are compatible. A caller that
   * is further behind is rejected, because it may count the wrong replicas as a majority.
   */
  async #onOtherEpoch(from: NodeName, request: Request, epoch: number, permit?: WritePermit): Promise<unknown> {
    const { layoutNews } = this.#collaborators;
    // If the caller is in a later phase, learn that phase first. This store must know a phase before it makes Paxos
    // promises or reports anything in that phase.
    if (layoutNews.comparePhase(from, epoch) === 'ahead')
      await layoutNews.fetchLayoutFrom(from, request[REQUEST_FIELD.timeoutMs]).catch(() => undefined);
    const fit = layoutNews.comparePhase(from, epoch);
    if (fit === 'fits') return this.#dispatch(from, request, permit);
    if (fit === 'behind') layoutNews.sendLayoutTo(from);
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      `${from} and ${this.#context.self.node} have different versions of the cluster layout at the moment. Try again.`,
    );
  }

  #dispatch(from: NodeName, request: Request, permit?: WritePermit): Promise<unknown> {
    const [, _id, requestId, timeoutMs, call] = request;
    const unknownKeys = this.#unknownKeysOf(call);
    const deadline = new Deadline(this.#context.clock, timeoutMs, permit);
    const handler = (this.#handlers[call[KIND]] as CallHandler | undefined) ?? this.#rejectUnknown;
    if (unknownKeys.length === 0) return handler(call, from, request, deadline);
    // The namespace may be so new that only the caller knows it. Look it up first, or this store would
    // wrongly report that it has no data.
    const isPaxosBatch = call[KIND] === rpc.REGISTER;
    const lookups = unknownKeys.map((key) => {
      const learning = this.#collaborators.namespaces.learnNamespaceOfKey(key, requestId, timeoutMs);
      // In a batch of Paxos messages, a failed lookup of one namespace must not fail the keys of the others.
      return isPaxosBatch ? learning.catch(() => undefined) : learning;
    });
    return Promise.all(lookups).then(() => handler(call, from, request, deadline));
  }

  /** The keys of a call whose namespace this node does not know. */
  #unknownKeysOf(call: rpc.Call): readonly RecordKey[] {
    const { catalog } = this.#context;
    switch (call[KIND]) {
      case rpc.READ:
      case rpc.WRITE:
      case rpc.CHANGE:
      case rpc.CONSULT:
      case rpc.DIGESTS:
      case rpc.INSPECT:
      case rpc.RESOLVE:
        return catalog.knowsNamespaceOf(call[KEY]) ? NO_KEYS : [call[KEY]];
      case rpc.REGISTER:
      case rpc.READ_STEP:
        return this.#oneKeyPerUnknownNamespace(call[KEYS]);
      case rpc.WRITE_STEP:
        return this.#oneKeyPerUnknownNamespace(call[rpc.WRITE_STEP_FIELD.accesses].map(([[, key]]) => key));
      case rpc.MERGE:
        return call[rpc.MERGE_FIELD.rows].filter(([key]) => !catalog.knowsNamespaceOf(key)).map(([key]) => key);
      default:
        return NO_KEYS;
    }
  }

  /** Picks one key from each namespace that this node does not know. */
  #oneKeyPerUnknownNamespace(keys: readonly RecordKey[]): readonly RecordKey[] {
    const { catalog } = this.#context;
    if (keys.every((key) => catalog.knowsNamespaceOf(key))) return NO_KEYS;
    return [
      ...new Map(keys.filter((key) => !catalog.knowsNamespaceOf(key)).map((key) => [namespaceIdOf(key), key])).values(),
    ];
  }

  /**
   * Whether the call is a read that must be rejected because the caller's store was retired and does not
   * know it yet. That store may still hold values whose tombstones this store has removed. Merging the
   * response with its own data could resurrect those deleted values.
   */
  #isReadByRetiredStore(from: NodeName, call: rpc.Call): boolean {
    const { peers } = this.#context;
    const peer = peers.get(from);
    // Serve the reads of a retired store that is being bootstrapped again. It knows that it was retired,
    // and trusts the other replicas over its own data.
    if (!peer?.isBootstrapped || !peers.isRetired(peer)) return false;
    // The responses to all these calls can contain values. `REGISTER` is a batch of Paxos messages.
    if (call[KIND] === rpc.REGISTER || call[KIND] === rpc.READ_MANY) return !call[KEYS].every(isInCatalog);
    if (call[KIND] === rpc.SCAN_BACK || call[KIND] === rpc.READ_STEP || call[KIND] === rpc.WATCH) return true;
    return (
      // The catalog stays readable. So do scans for fingerprints of rows, which contain no values.
      (call[KIND] === rpc.READ && !isInCatalog(call[KEY])) ||
      (call[KIND] === rpc.SCAN && !call[rpc.SCAN_FIELD.isFingerprints])
    );
  }

  /** A newer release may send call kinds that this release does not know. */
  readonly #rejectUnknown: CallHandler = () =>
    Promise.reject(
      new MeridianError(
        'NOT_BUILT',
        `${this.#context.self.node} does not know this call from another node, which may run a newer version. Upgrade all nodes to the same version.`,
      ),
    );
}
