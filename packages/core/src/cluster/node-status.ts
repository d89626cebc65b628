// Decides what a node may do. docs/operations/node-states.md has the same table for operators.
// The server's `node/store/health/live-facts.ts` supplies the facts.

/** What a node knows about itself. Reading a fact must change nothing. */
export interface NodeFacts {
  /** It has not loaded its state yet, or still waits for the first handshakes of its peers. */
  readonly isStarting: boolean;
  /** It is about to stop, or is stopping, and load balancers are to send it no more requests. */
  readonly isDraining: boolean;
  /** It has had a handshake with a peer since its start. */
  readonly hasMetPeer: boolean;
  /** Its store belongs to another cluster than those of its peers, or remembers another name and no peer has confirmed a rename. */
  readonly isOfOtherCluster: boolean;
  /** The layout does not have this node any more. */
  readonly hasLeft: boolean;
  /** An operator has accepted the loss of the disk on which it runs. */
  readonly isFenced: boolean;
  /** Its cluster file places keys in a way that the cluster has not agreed on. */
  readonly isFileDisputed: boolean;
  /** Its peers do not know it, or it is new and reaches none of the older stores. */
  readonly isStranger: boolean;
  /**
   * Its store has never had the data, no connected peer has them, and a peer refuses its connections. Or it started on an empty database,
   * and another node of its store uses a different one.
   */
  readonly isRejectedWhileEmpty: boolean;
  /** Its store is empty, and its cluster file makes it wait for a peer with data, or for a majority. */
  readonly isEmptyAndAlone: boolean;
  /** So many peers refuse its connections that the fault is probably its own. */
  readonly isRejected: boolean;
  readonly isCutOff: boolean;
  readonly isCatchingUp: boolean;
  /** Its store is known to have lost no write of its current id. After a start, its peers must confirm that, or it must take a new id. */
  readonly isVerified: boolean;
  /** No peer has answered, so the first write will give the store a new id instead of waiting for them. */
  readonly isNewIdOnDemand: boolean;
  /** Its store was verified, and is now saving the new id of a refill. */
  readonly isRefillStarting: boolean;
  /** Its store has received what the other replicas hold. */
  readonly isBootstrapped: boolean;
  /** The bootstrap of a new cluster would be over by now. */
  readonly isBootstrapLate: boolean;
  /** Its store began empty in a cluster that has data, and has not finished copying it. */
  readonly isCopyingData: boolean;
  /** Only the database of a shared store can be `unreachable`. A `stalled` store answers reads, but takes seconds to commit. */
  readonly store: 'answering' | 'unreachable' | 'stalled';
  /** How the last write to its store ended. */
  readonly lastWrite: 'stored' | 'no-room' | 'failed';
  /** Others can do the work of its store: another node of the same database, or else a majority of the stores. */
  readonly hasStandIn: boolean;
  readonly hasCorruptFiles: boolean;
  /** Damaged files held keys that have no other replica. */
  readonly hasLostKeys: boolean;
  /** A peer has live values that this store claims to have merged, but has no record of. */
  readonly isIncomplete: boolean;
  /** Another store is serving, has its data, and stays ready for them. Among incomplete stores, the first by name does. */
  readonly hasReadyPeerStore: boolean;
  /** Acknowledged writes may be lost with a majority of their replicas, and no operator has accepted that. */
  readonly hasOpenLoss: boolean;
}

type Activity = 'read' | 'write' | 'replicate' | 'vote';

interface Rule {
  readonly when: (facts: NodeFacts) => boolean;
  readonly forbids: readonly Activity[];
  readonly isReady: boolean | ((facts: NodeFacts) => boolean);
  /** Operators are told only one state of each subject, because the others mostly follow from it. */
  readonly subject: 'node' | 'store' | 'keys' | 'rows' | 'cluster';
  /** Names of files or stores can take the place of `{}`. */
  readonly reason: string;
}

/** Several states can hold at once. A node may do what none of them forbids, and is ready if all of them allow it. */
const RULES = {
  'other-cluster': {
    when: (facts) => facts.isOfOtherCluster,
    forbids: ['read', 'write', 'vote'],
    isReady: false,
    subject: 'node',
    reason:
      'it has the store of another cluster{}; restart it with its own store or an empty one; only if you have renamed the cluster, start a second node with data, or run: meridian layout start-alone',
  },
  // It need not be kept from voting, because it is a replica of no key.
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
      'it has a disk that was declared lost; keep that disk, and restart with its replacement or a new one; if the cluster has no other store, you can go back to it: meridian layout accept-loss',
  },
  // It must vote, because that is how nodes agree on a changed file. Only nodes with the same file ask it.
  disputed: {
    when: (facts) => facts.isFileDisputed,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason: 'it has a cluster file whose stores, capacities, zones or order of regions the cluster has not agreed on',
  },
  joining: {
    when: (facts) => !facts.isBootstrapped && facts.isStranger,
    forbids: ['read', 'write'],
    isReady: false,
    subject: 'node',
    reason: 'it is not in the layout of the cluster yet',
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
  // The states of the store forbid nothing. The store itself refuses what it cannot do, and a full one still takes deletes.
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
    // A slow answer is better than none.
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
  // These two concern only some keys. The node neither answers for those nor votes on them.
  'keys-lost': {
    when: (facts) => facts.hasLostKeys,
    forbids: [],
    isReady: true,
    subject: 'keys',
    reason:
      'damaged files{} held keys that no other store has, so it rejects requests for them; restore their namespaces, or give them up by restarting it with a file named accept-loss in its store directory',
  },
  'majority-lost': {
    // A node that is shut out never learns that the loss has been accepted.
    when: (facts) => facts.hasOpenLoss && !facts.isFenced,
    forbids: [],
    isReady: true,
    subject: 'cluster',
    reason:
      'acknowledged writes may be lost with most or all of their replicas{}, and requests for those strong keys are rejected; to continue: meridian layout accept-loss',
  },
  // It goes on voting, or one store with a wrong finding could take the majority away.
  incomplete: {
    when: (facts) => facts.isIncomplete,
    forbids: [],
    isReady: true,
    subject: 'rows',
    reason: 'its store has lost rows that other replicas still have; copy them back with: meridian layout refill STORE',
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
  // The store may lack values and promises that a majority relies on.
  bootstrapping: {
    when: (facts) => !facts.isBootstrapped,
    forbids: ['vote'],
    // The short wait lets the first clients of a new cluster use every consistency level.
    isReady: (facts) => facts.isBootstrapLate,
    subject: 'node',
    reason: 'its store is bootstrapping, and does not count towards quorums until that is complete',
  },
  // The disk may be an older copy. It would then have forgotten promises, and would use the sequences of lost writes again.
  verifying: {
    when: (facts) => !facts.isVerified,
    forbids: ['write', 'replicate', 'vote'],
    isReady: (facts) => facts.isNewIdOnDemand || facts.isRefillStarting,
    subject: 'node',
    reason: 'it has yet to check with its peers whether its disk is out of date, or to store a new id',
  },
  starting: {
    when: (facts) => facts.isStarting,
    forbids: [],
    isReady: false,
    subject: 'node',
    reason: 'it is not ready, because it is starting',
  },
} satisfies Record<string, Rule>;

/** Any state but `serving`, in which nothing is the matter. */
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
 * Turns facts into a status. Each member reads just the facts that it needs, when it is asked. So a node calls this once, with facts that
 * follow its parts: the status is then never out of date, and a request allocates nothing for it.
 */
export function statusOf(facts: NodeFacts): NodeStatus {
  return new NodeStatus(facts);
}

export type { NodeStatus };

class NodeStatus {
  readonly #facts: NodeFacts;

  constructor(facts: NodeFacts) {
    this.#facts = facts;
  }

  /** Whether the node may answer clients about keys and channels. If not, it is outside the cluster, and refuses their writes too. */
  get mayRead(): boolean {
    return this.#noRuleApplies(NO_READS);
  }

  /** Whether its store may take a client's write now. While the node may read, such a write waits instead of being refused. */
  get mayWrite(): boolean {
    return this.#noRuleApplies(NO_WRITES);
  }

  /** Whether its store may tell others of its changes. Peers that got a sequence a second time would believe that they had the lost write. */
  get mayReplicate(): boolean {
    return this.#noRuleApplies(NO_REPLICATION);
  }

  /**
   * Whether others may rely on its store to be complete: for a vote in Paxos, a read lease, a watcher, or the removal of a dead key.
   * The store must be bootstrapped and verified, and not shut out.
   *
   * Even then the node gives no vote in these cases, which depend on the proposal:
   * - It does not hold the key, or the key is one of `majority-lost` or `keys-lost`.
   * - Its disk fails to read the key or to store the vote.
   * - The proposer is shut out, has not greeted it, follows an incompatible layout, or knows another id for one of the replicas.
   * - The proposer's store is retired and does not know that yet, or the proposer counts a retired store. Keys of the catalog are exempt.
   * - The value defines a namespace that the running layout change would leave without replicas.
   * - Another node asks after this one has begun to shut its parts down, which is the last step of `stopping`.
   *
   * A proposal meets these checks on its way from `node/dispatch/peer-messages.ts` through `peer-calls.ts` and `DurableAcceptor` to the store.
   */
  get mayVote(): boolean {
    return this.#noRuleApplies(NO_VOTES);
  }

  /**
   * Whether its store counts in a quorum read. A new id that it has taken alone does not show that its disk is up to date.
   * A key's only replica need only be bootstrapped, and so does the node's own store in a listing.
   */
  get isCounted(): boolean {
    return this.mayVote && this.#facts.hasMetPeer;
  }

  /** Whether its store can be asked at all. Only a database can fail to answer, so an embedded store always can. */
  get isStoreReachable(): boolean {
    return this.#facts.store !== 'unreachable';
  }

  /** Whether its store has its data, and can be reached. The node plans with that whom to ask. It does not make an answer count. */
  get isStoreReadable(): boolean {
    return this.#facts.isBootstrapped && this.isStoreReachable;
  }

  /** Whether other nodes should send it work for its store. */
  get isStoreOffered(): boolean {
    const { store } = this.#facts;
    return store !== 'unreachable' && !(store === 'stalled' && this.#facts.hasStandIn);
  }

  /** Whether its store answers reads, but takes seconds for a commit. */
  get isStoreStalled(): boolean {
    return this.#facts.store === 'stalled';
  }

  /** Whether its store takes writes without delay. */
  get isStoreWorking(): boolean {
    return this.#facts.store === 'answering' && this.isStoreWritable;
  }

  /**
   * Whether the node should choose its own store for work that another can do, such as deciding a key or holding a lease. Unlike
   * `isStoreWorking`, this stays true while a database does not answer, until a write to it fails.
   */
  get isStoreFit(): boolean {
    return this.#facts.store !== 'stalled' && this.isStoreWritable;
  }

  /** Whether its store is expected to take a write, however slowly. After a failure it is not, until a write succeeds. */
  get isStoreWritable(): boolean {
    return this.#facts.lastWrite === 'stored';
  }

  /** Whether its store needs room before it takes writes again. */
  get isStoreFull(): boolean {
    return this.#facts.lastWrite === 'no-room';
  }

  /** Whether damaged files make it refuse requests, in a way that other replicas cannot repair. */
  get isCorrupt(): boolean {
    return this.#facts.hasCorruptFiles || this.#facts.hasLostKeys;
  }

  /** Whether load balancers should send it requests. */
  get isReady(): boolean {
    return STATE_RULES.every((rule) => !rule.when(this.#facts) || this.#isReadyIn(rule));
  }

  /**
   * Whether the next machine may be replaced. That machine may have the only copy of what an incomplete store lacks. A store that is
   * bootstrapped again in place keeps its data, so it does not delay that. Kubernetes also routes by this, so one store always passes.
   */
  get isReadyWithData(): boolean {
    const facts = this.#facts;
    const awaitsRefill = facts.isIncomplete && facts.isBootstrapped && facts.hasReadyPeerStore;
    return this.isReady && !facts.isCopyingData && !awaitsRefill;
  }

  /** The states to tell operators of. Those in which the node is not ready come first. */
  get troubles(): readonly AbnormalState[] {
    return STATE_RULES.filter(({ when }) => when(this.#facts))
      .sort((one, other) => Number(this.#isReadyIn(one)) - Number(this.#isReadyIn(other)))
      .filter((rule, _at, holding) => rule === holding.find(({ subject }) => subject === rule.subject))
      .map(({ state }) => state);
  }

  /** The most important state. If the node may not read, or is not ready, this is why. */
  get state(): NodeState {
    return this.troubles[0] ?? 'serving';
  }

  /** Why the node may not read, or `undefined` if it may. */
  get rejection(): string | undefined {
    const rule = NO_READS.find(({ when }) => when(this.#facts));
    return rule && reasonFor(rule.state);
  }

  #noRuleApplies(rules: readonly Rule[]): boolean {
    for (const { when } of rules) if (when(this.#facts)) return false;
    return true;
  }

  #isReadyIn({ isReady }: Rule): boolean {
    return typeof isReady === 'boolean' ? isReady : isReady(this.#facts);
  }
}

/** A state in words, as a phrase to follow the name of the node. `names` are those of the files or stores that it concerns. */
export function reasonFor(state: AbnormalState, names = ''): string {
  return RULES[state].reason.replace('{}', () => names && ` (${names})`);
}
