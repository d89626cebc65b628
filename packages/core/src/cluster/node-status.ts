// Decides when a node may read, write, replicate, *vote* (act as a Paxos acceptor) or be *ready* (pass the check of
// load balancers). `NodeFacts` are the inputs, `RULES` maps them to named states, and `NodeStatus` derives what the
// node may do. The server's `node/store/health/live-facts.ts` supplies the facts, and docs/operations/runbooks.md
// has the states for operators.
//
// Two conditions of a store recur below:
// - It is *bootstrapped* once it has copied the other replicas' data. A store that has lost rows repeats its bootstrap
//   under a new id, which is called a *refill*.
// - After each start, its disk might be an older snapshot. So before the store writes, it must be *verified*: either
//   its peers confirm that it has all writes made under its id, or it takes a new id.

/** What a node knows about itself. Reading a fact must have no side effects. */
export interface NodeFacts {
  /** The node has not loaded its state yet, or is still waiting for the first handshakes with its peers. */
  readonly isStarting: boolean;
  /** The node is about to stop, or is stopping, and load balancers should send it no more requests. */
  readonly isDraining: boolean;
  /** A layout change is about to remove the node, and load balancers should send it no more requests. */
  readonly isDeparting: boolean;
  /** The node has completed a handshake with a peer since it started. */
  readonly hasMetPeer: boolean;
  /**
   * The node has started recently, and a peer has neither connected, nor turned out to be unreachable or to reject it.
   * Only one node of each pair dials, and that node may still resolve this node's name to an old address.
   */
  readonly isAwaitingPeers: boolean;
  /** The node's store belongs to a different cluster than its peers' stores. */
  readonly isOfOtherCluster: boolean;
  /** The node has been removed from the layout. */
  readonly hasLeft: boolean;
  /** The node is fenced (barred from the cluster): it runs on a disk that an operator has declared lost. */
  readonly isFenced: boolean;
  /** The node knows no agreed layout, and a peer places keys differently. */
  readonly isClusterFileDisputed: boolean;
  /** The node's peers do not have it in their layout, or it is new and reaches none of the older stores. */
  readonly isUnknownToCluster: boolean;
  /**
   * The node has an empty store and cannot fill it, for one of two reasons:
   * - The store has never been bootstrapped, no bootstrapped peer is connected, and a peer rejects this node.
   * - The node started on an empty database, while another node of its store uses a different database.
   */
  readonly isRejectedWhileEmpty: boolean;
  /** The node's store is empty, and it waits for a peer with data, or for a majority. */
  readonly isEmptyAndAlone: boolean;
  /** So many peers reject the node's connections that the fault is probably its own. */
  readonly isRejected: boolean;
  /** A network partition has isolated the node from the other regions, and from at least half of its own. */
  readonly isCutOff: boolean;
  /** The node is fetching the writes that it missed during an outage, so clients should use other nodes. */
  readonly isCatchingUp: boolean;
  /** The store is known to have lost no write made under its current id. */
  readonly isVerified: boolean;
  /** No peer has responded to verify the store, so the first write will give it a new id instead of waiting. */
  readonly isNewIdOnDemand: boolean;
  /** The store was verified, and is unverified only for the moment that it takes to save the new id of a refill. */
  readonly isRefillStarting: boolean;
  /** The store has received the data that the other replicas hold. */
  readonly isBootstrapped: boolean;
  /** The node started a few seconds ago or more, which is longer than a bootstrap takes in a new cluster. */
  readonly isBootstrapLate: boolean;
  /** The store started empty in a cluster that has data, and is still copying it. False during a refill. */
  readonly isCopyingData: boolean;
  /** The store is repeating its bootstrap because its data is outdated or incomplete: after a rollback to a snapshot, or in a refill. */
  readonly isReplacingOldData: boolean;
  /**
   * A `stalled` store serves reads, but takes seconds to commit. Only the database of a shared store can be
   * `unreachable`, or `mismatched`: its records were emptied or restored without the rest, so it rejects their use.
   */
  readonly store: 'answering' | 'unreachable' | 'mismatched' | 'stalled';
  /** The outcome of the last write to the store. */
  readonly lastWrite: 'stored' | 'no-room' | 'failed';
  /**
   * Others can take over this node's work. With a shared database, another node of that database must be serving. With
   * an embedded store, the other serving stores must form a majority.
   */
  readonly hasStandIn: boolean;
  readonly hasCorruptFiles: boolean;
  /** Corrupt files held keys that have no other replica. */
  readonly hasLostKeys: boolean;
  /** The store has lost rows: a peer has live values that this store lacks, yet its claims say that it merged them. */
  readonly isIncomplete: boolean;
  /**
   * Another store is serving and has its data, so clients still have a node if this one reports itself as not ready
   * (see `isReadyWithData`). If all stores have lost rows, the first by name counts as having its data.
   */
  readonly hasReadyPeerStore: boolean;
  /** Acknowledged writes may have been lost along with a majority of their replicas, and no operator has accepted the loss. */
  readonly hasUnacceptedLoss: boolean;
}

type Activity = 'read' | 'write' | 'replicate' | 'vote';

interface Rule {
  readonly when: (facts: NodeFacts) => boolean;
  readonly forbids: readonly Activity[];
  readonly isReady: boolean | ((facts: NodeFacts) => boolean);
  /**
   * What the state is about: the `node` as a whole, its `store` (disk or database), lost `keys` that no other replica
   * has, lost `rows` that others still have, or a loss in the `cluster`. Only one state per subject is reported,
   * because the others mostly follow from it.
   */
  readonly subject: 'node' | 'store' | 'keys' | 'rows' | 'cluster';
  /** The explanation for operators, which follows the node's name. `{}` stands for names of files or stores. */
  readonly reason: string;
}

/**
 * The rule for each abnormal state. Several states can apply at the same time. A node may do what none
 * of them forbids, and is ready if all of them allow it.
 */
const RULES = {
  'other-cluster': {
    when: (facts) => facts.isOfOtherCluster,
    forbids: ['read', 'write', 'vote'],
    isReady: false,
    subject: 'node',
    reason: 'it has the store of another cluster{}; restart it with its own store or an empty one',
  },
  // Voting need not be forbidden, because the node is not a replica of any key.
  left: {
    when: (facts) => facts.hasLeft,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason: 'it has left the cluster',
  },
  'shut-out': {
    when: (facts) => facts.isFenced,
    forbids: ['read', 'write', 'vote'],
    isReady: false,
    subject: 'node',
    reason:
      'it has a disk that was declared lost; set that disk aside, and restart with its replacement or a new disk; if no other store remains, reuse the old disk with: meridian layout accept-loss',
  },
  // Voting stays allowed. Only nodes with the same layout request this node's vote.
  disputed: {
    when: (facts) => facts.isClusterFileDisputed,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason:
      'the cluster has not agreed on a layout yet, and another node has other stores, capacities, zones or region order; give all nodes the same cluster file',
  },
  joining: {
    when: (facts) => facts.isUnknownToCluster,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason: 'it is not in the layout of the cluster',
  },
  'refused-empty': {
    when: (facts) => facts.isRejectedWhileEmpty,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason: 'it has no data yet, and another node rejects it',
  },
  'empty-alone': {
    when: (facts) => facts.isEmptyAndAlone,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason:
      'it has an empty store and has not reached any node with data; connect it to the others, or if the cluster is new: meridian layout start-alone',
  },
  stopping: {
    when: (facts) => facts.isDraining,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because it is stopping',
  },
  departing: {
    when: (facts) => facts.isDeparting,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because a layout change is removing it',
  },
  // The store states forbid nothing. The store itself rejects what it cannot do, and a full store still accepts deletes.
  damaged: {
    when: (facts) => facts.hasCorruptFiles,
    forbids: [],
    isReady: false,
    subject: 'store',
    reason: 'files of its store are damaged{}, so it serves no requests',
  },
  'no-database': {
    when: (facts) => facts.store === 'unreachable',
    forbids: [],
    isReady: (facts) => !facts.hasStandIn,
    subject: 'store',
    reason: 'its database does not respond',
  },
  stalled: {
    when: (facts) => facts.store === 'stalled',
    forbids: [],
    // Stays ready without a stand-in: a slow response is better than none.
    isReady: (facts) => !facts.hasStandIn,
    subject: 'store',
    reason: 'its disk or database takes seconds for each commit',
  },
  'disk-full': {
    when: (facts) => facts.lastWrite === 'no-room',
    forbids: [],
    isReady: true,
    subject: 'store',
    reason: 'its disk is full, so it rejects writes',
  },
  'store-failing': {
    when: (facts) => facts.lastWrite === 'failed',
    forbids: [],
    isReady: true,
    subject: 'store',
    reason: 'its store rejects writes, and its log says why',
  },
  // The next two states affect only some keys. The node neither serves those keys nor votes on them.
  'keys-lost': {
    when: (facts) => facts.hasLostKeys,
    forbids: [],
    isReady: true,
    subject: 'keys',
    reason:
      'damaged files{} held keys that no other store has, so it rejects requests for them; restore their namespaces, or give them up by restarting it with a file named accept-loss in its store directory',
  },
  'majority-lost': {
    // A fenced node never learns that the loss has been accepted.
    when: (facts) => facts.hasUnacceptedLoss && !facts.isFenced,
    forbids: [],
    isReady: true,
    subject: 'cluster',
    reason:
      'acknowledged writes may be lost because most or all of their replicas were lost{}, and requests for those strong keys are rejected; to continue: meridian layout accept-loss',
  },
  // The node keeps voting. Otherwise one store that is wrongly considered incomplete could cost a key its majority.
  // A mismatch is certain, so `mayVote` makes an exception for it.
  incomplete: {
    when: (facts) => facts.isIncomplete || facts.store === 'mismatched',
    forbids: [],
    isReady: true,
    subject: 'rows',
    reason:
      'its store lacks rows that another replica has; unless they were deleted, copy them back with: meridian layout refill STORE',
  },
  refused: {
    when: (facts) => facts.isRejected,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because other nodes reject it',
  },
  'cut-off': {
    when: (facts) => facts.isCutOff,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because it is cut off from the rest of its region',
  },
  'catching-up': {
    when: (facts) => facts.isCatchingUp,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because it is catching up on the writes that it has missed',
  },
  // The store must not vote, because it may lack accepted values and Paxos promises that a majority relies on.
  bootstrapping: {
    when: (facts) => !facts.isBootstrapped,
    forbids: ['vote'],
    // Not ready at first: in a new cluster the bootstrap ends quickly, and the first clients can then use every
    // consistency level. If it takes longer, the node becomes ready without waiting for it.
    isReady: (facts) => facts.isBootstrapLate,
    subject: 'node',
    reason: 'its store is bootstrapping, and does not count towards quorums until that is complete',
  },
  // The disk may be an older copy. The store would then have lost Paxos promises, and would reuse the sequence numbers of lost writes.
  verifying: {
    when: (facts) => !facts.isVerified,
    forbids: ['write', 'replicate', 'vote'],
    isReady: (facts) => facts.isNewIdOnDemand || facts.isRefillStarting,
    subject: 'node',
    reason: 'before writing, it must confirm with peers that its disk was not rolled back',
  },
  starting: {
    when: (facts) => facts.isStarting,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because it is starting',
  },
} satisfies Record<string, Rule>;

/** Any state except `serving`, the healthy state. */
export type AbnormalState = keyof typeof RULES;
export type NodeState = AbnormalState | 'serving';

type NamedRule = Rule & { readonly state: AbnormalState };

export const STATE_RULES = Object.entries<Rule>(RULES).map(
  ([state, rule]): NamedRule => ({ ...rule, state: state as AbnormalState }),
);
const forbidding = (activity: Activity) => STATE_RULES.filter(({ forbids }) => forbids.includes(activity));
const NO_READS = forbidding('read');
const NO_WRITES = forbidding('write');
const NO_REPLICATION = forbidding('replicate');
const NO_VOTES = forbidding('vote');

/**
 * Derives a status from facts. Each getter reads only the facts that it needs, on access. So a node calls this once, with live
 * facts that track its components: the status is then never stale, and a request allocates nothing for it.
 */
export function createNodeStatus(facts: NodeFacts): NodeStatus {
  return new NodeStatus(facts);
}

export type { NodeStatus };

class NodeStatus {
  readonly #facts: NodeFacts;

  constructor(facts: NodeFacts) {
    this.#facts = facts;
  }

  /** Whether the node may serve client requests for keys and channels. If not, it is outside the cluster, and rejects client writes too. */
  get mayRead(): boolean {
    return this.#noRuleApplies(NO_READS);
  }

  /** Whether the store may accept a client's write now. If not, but the node may read, the write waits instead of being rejected. */
  get mayWrite(): boolean {
    return this.#noRuleApplies(NO_WRITES);
  }

  /**
   * Whether the store may send its changes to others. An unverified store may not: it may have lost writes and reused
   * their sequence numbers, and peers that received such a number would assume that they had the lost write.
   */
  get mayReplicate(): boolean {
    return this.#noRuleApplies(NO_REPLICATION);
  }

  /**
   * Whether others may rely on the store to be complete: for a Paxos vote, a read lease, a watcher, or the garbage
   * collection of a deleted or expired key. The store must be bootstrapped and verified, and neither fenced nor
   * mismatched.
   * Even then the node does not vote in these cases, which depend on the proposal:
   * - It does not hold the key, or the key is affected by `majority-lost` or `keys-lost`.
   * - Its disk fails to read the key or to store the vote.
   * - The proposer is fenced, has not completed its handshake, follows an incompatible layout, or has a different id
   *   for one of the replicas.
   * - The proposer's store is retired and does not know that yet, or the proposer counts a retired store
   *   among the replicas. To *retire* a store is to declare it lost for good. Cluster metadata keys are exempt.
   * - The value defines a namespace that the running layout change would leave without replicas.
   * - Another node's request arrives after this node has started shutting down its components, which is the last step of `stopping`.
   * The server makes these checks, in `node/dispatch/peer-messages.ts`, `peer-calls.ts` and its Paxos acceptor
   * (`DurableAcceptor`).
   */
  get mayVote(): boolean {
    return this.#noRuleApplies(NO_VOTES) && !this.hasMismatch;
  }

  /**
   * Whether the store counts toward a quorum read. Besides `mayVote`, the node must have met a peer: an isolated store
   * can become verified by taking a new id, but that does not show that its disk is up to date.
   * Callers require only a completed bootstrap if the store is the key's only replica, or if it contributes to a
   * listing of keys that this node itself coordinates.
   */
  get countsTowardQuorum(): boolean {
    return this.mayVote && this.#facts.hasMetPeer;
  }

  /** Whether the store can be queried at all. An embedded store always can. */
  get isStoreReachable(): boolean {
    const { store } = this.#facts;
    return store !== 'unreachable' && store !== 'mismatched';
  }

  /**
   * Whether the store has its data, and is reachable. The node uses this to choose which stores to
   * query. It does not make a response count toward a quorum.
   */
  get isStoreReadable(): boolean {
    return this.#facts.isBootstrapped && this.isStoreReachable;
  }

  /** Whether other nodes should send this node work for its store. */
  get acceptsPeerWork(): boolean {
    return this.isStoreReachable && !(this.isStoreStalled && this.#facts.hasStandIn);
  }

  /** Whether the store's database responds, but rejects the use of its records. */
  get hasMismatch(): boolean {
    return this.#facts.store === 'mismatched';
  }

  /** Whether the store serves reads, but takes seconds to commit. */
  get isStoreStalled(): boolean {
    return this.#facts.store === 'stalled';
  }

  /** Whether the store accepts writes without delay. */
  get isStoreWorking(): boolean {
    return this.#facts.store === 'answering' && this.isStoreWritable;
  }

  /**
   * Whether the node should choose its own store for work that another store can do, such as running consensus for a key or
   * holding a lease. Unlike `isStoreWorking`, this stays true while a database is not responding, until a write to it fails.
   */
  get isStoreFitToCoordinate(): boolean {
    return this.#facts.store !== 'stalled' && this.isStoreWritable;
  }

  /** Whether the store is expected to accept a write, however slowly. False after a failed write, until a write succeeds. */
  get isStoreWritable(): boolean {
    return this.#facts.lastWrite === 'stored';
  }

  /** Whether the store needs free space before it accepts writes again. */
  get isStoreFull(): boolean {
    return this.#facts.lastWrite === 'no-room';
  }

  /** Whether corrupt files make the node reject requests, in a way that other replicas cannot repair. */
  get isCorrupt(): boolean {
    return this.#facts.hasCorruptFiles || this.#facts.hasLostKeys;
  }

  /** Whether a layout change is about to remove the node, or has removed it. */
  get isLeaving(): boolean {
    return this.#facts.isDeparting || this.#facts.hasLeft;
  }

  /** Whether load balancers should send the node requests. */
  get isReady(): boolean {
    return STATE_RULES.every((rule) => !rule.when(this.#facts) || this.#isReadyIn(rule));
  }

  /**
   * Whether the node is ready and has all its data. A rolling replacement of machines waits for this before it removes
   * the next machine, which may have the only copy of what this store lacks. Kubernetes also routes requests by this
   * check. So that clients always have a node, a store that has lost rows or has old data fails the check only if
   * another store passes it.
   * A node that still awaits its peers fails too: it counts toward none of their majorities, so the next one must not stop.
   */
  get isReadyWithData(): boolean {
    const facts = this.#facts;
    const awaitsRefill = facts.isIncomplete && facts.isBootstrapped && facts.hasReadyPeerStore;
    const awaitsNewData = facts.isReplacingOldData && facts.hasReadyPeerStore;
    return this.isReady && !facts.isAwaitingPeers && !facts.isCopyingData && !awaitsRefill && !awaitsNewData;
  }

  /** The states to report to operators. States in which the node is not ready come first. */
  get abnormalStates(): readonly AbnormalState[] {
    return STATE_RULES.filter(({ when }) => when(this.#facts))
      .sort((one, other) => Number(this.#isReadyIn(one)) - Number(this.#isReadyIn(other)))
      .filter((rule, _at, activeRules) => rule === activeRules.find(({ subject }) => subject === rule.subject))
      .map(({ state }) => state);
  }

  /** The most important state. If the node may not read, or is not ready, this is why. */
  get state(): NodeState {
    return this.abnormalStates[0] ?? 'serving';
  }

  /** Why the node may not read, or `undefined` if it may. */
  get readRejectionReason(): string | undefined {
    const rule = NO_READS.find(({ when }) => when(this.#facts));
    return rule && describeNodeState(rule.state);
  }

  #noRuleApplies(rules: readonly Rule[]): boolean {
    for (const { when } of rules) if (when(this.#facts)) return false;
    return true;
  }

  #isReadyIn({ isReady }: Rule): boolean {
    return typeof isReady === 'boolean' ? isReady : isReady(this.#facts);
  }
}

/** Describes a state, as a phrase to follow the node's name. `names` lists the affected files or stores. */
export function describeNodeState(state: AbnormalState, names = ''): string {
  return RULES[state].reason.replace('{}', () => names && ` (${names})`);
}
