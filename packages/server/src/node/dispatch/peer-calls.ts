import { MeridianError } from '@meridian/core/base/errors';
import { type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Call, CallKind, Result } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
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

type Request = Message<'request'>;

/**
 * These calls are served even if their caller follows an incompatible layout: those about status, backups and
 * subscribers, inspections of a key, fetches of stored rows, and queries for a shared database's latest transaction.
 */
const INDEPENDENT_OF_LAYOUT: ReadonlySet<CallKind> = new Set([
  'status',
  'backup',
  'subscribers',
  'describe',
  'fetch',
  'latest',
]);

/** Whether a call must be rejected if its caller follows an incompatible layout. */
function dependsOnLayout(call: Call): boolean {
  // The layout is stored under keys of the catalog, and must reach the nodes that follow a different one.
  if (call.kind === 'merge') return call.rows.length === 0 || !call.rows.every(([key]) => isInCatalog(key));
  return !INDEPENDENT_OF_LAYOUT.has(call.kind);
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
  onCall(from: NodeName, request: Request, permit?: WritePermit): Promise<Result<CallKind>> {
    const { call, epoch = 0 } = request;
    // A stopping node serves only fetches marked `isDeciding`. The replica that takes over a key's writes sends such a
    // fetch, so that it builds on this store's last commits.
    if (this.#context.lifecycle.isStopping && !(call.kind === 'fetch' && call.isDeciding))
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
    if (!isForwardedWrite(request.call) || request.permit?.sentAtMs) return false;
    const { clock, peers, sleeps } = this.#context;
    const [peer, ms] = [peers.get(from), Math.min(request.timeoutMs, PEER_TIMEOUT_MS)];
    if (!peer) return false;
    // `mayHaveWaitedUnread` detects a pause of this process, and `sleptSinceMs` a suspension of the whole machine.
    const lastContactMs = Math.max(peer.ackedPingSentAtMs, peer.connectedAtMs);
    return peers.mayHaveWaitedUnread(peer, ms) || sleeps.sleptSinceMs(lastContactMs, clock.monotonicMs()) >= ms;
  }

  /**
   * Handles a call from a node in another phase of a layout change. Adjacent phases are compatible. A caller that
   * is further behind is rejected, because it may count the wrong replicas as a majority.
   */
  async #onOtherEpoch(
    from: NodeName,
    request: Request,
    epoch: number,
    permit?: WritePermit,
  ): Promise<Result<CallKind>> {
    const { layoutNews } = this.#collaborators;
    // If the caller is in a later phase, learn that phase first. This store must know a phase before it makes Paxos
    // promises or reports anything in that phase.
    if (layoutNews.comparePhase(from, epoch) === 'ahead')
      await layoutNews.fetchLayoutFrom(from, request.timeoutMs).catch(() => undefined);
    const fit = layoutNews.comparePhase(from, epoch);
    if (fit === 'fits') return this.#dispatch(from, request, permit);
    if (fit === 'behind') layoutNews.sendLayoutTo(from);
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      `${from} and ${this.#context.self.node} have different versions of the cluster layout at the moment. Try again.`,
    );
  }

  #dispatch(from: NodeName, request: Request, permit?: WritePermit): Promise<Result<CallKind>> {
    const { requestId, timeoutMs, call } = request;
    const unknownKeys = this.#unknownKeysOf(call);
    const deadline = new Deadline(this.#context.clock, timeoutMs, permit);
    const handler = this.#handlers[call.kind] as CallHandler;
    if (unknownKeys.length === 0) return handler(call, from, request, deadline);
    // The namespace may be so new that only the caller knows it. Look it up first, or this store would
    // wrongly report that it has no data.
    const isPaxosBatch = call.kind === 'register';
    const lookups = unknownKeys.map((key) => {
      const learning = this.#collaborators.namespaces.learnNamespaceOfKey(key, requestId, timeoutMs);
      // In a batch of Paxos messages, a failed lookup of one namespace must not fail the keys of the others.
      return isPaxosBatch ? learning.catch(() => undefined) : learning;
    });
    return Promise.all(lookups).then(() => handler(call, from, request, deadline));
  }

  /** The keys of a call whose namespace this node does not know. */
  #unknownKeysOf(call: Call): readonly RecordKey[] {
    const { catalog } = this.#context;
    switch (call.kind) {
      case 'read':
      case 'change':
      case 'consult':
      case 'inspect':
      case 'resolve':
        return this.#ifUnknown(call.key);
      case 'write':
        return this.#ifUnknown(call.write.key);
      case 'digests':
        return this.#ifUnknown(call.after);
      case 'register':
      case 'readStep':
        return this.#oneKeyPerUnknownNamespace(call.keys);
      case 'writeStep':
        return this.#oneKeyPerUnknownNamespace(call.accesses.map(({ write }) => write.key));
      case 'merge':
        return call.rows.filter(([key]) => !catalog.knowsNamespaceOf(key)).map(([key]) => key);
      default:
        return NO_KEYS;
    }
  }

  #ifUnknown(key: RecordKey): readonly RecordKey[] {
    return this.#context.catalog.knowsNamespaceOf(key) ? NO_KEYS : [key];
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
  #isReadByRetiredStore(from: NodeName, call: Call): boolean {
    const { peers } = this.#context;
    const peer = peers.get(from);
    // Serve the reads of a retired store that is being bootstrapped again. It knows that it was retired,
    // and trusts the other replicas over its own data.
    if (!peer?.isBootstrapped || !peers.isRetired(peer)) return false;
    // The responses to all these calls can contain values. `register` is a batch of Paxos messages.
    if (call.kind === 'register' || call.kind === 'readMany') return !call.keys.every(isInCatalog);
    if (call.kind === 'scanBack' || call.kind === 'readStep' || call.kind === 'watch') return true;
    // The catalog stays readable. So do scans for fingerprints of rows, which contain no values.
    return (call.kind === 'read' && !isInCatalog(call.key)) || (call.kind === 'scan' && !call.isFingerprints);
  }
}
