import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { type Ballot, type ProposerId, proposerStoreOf } from '@meridian/core/consensus/paxos/ballot';
import type { Message } from '@meridian/core/protocol/messages';
import type { Peer } from '../../../cluster/peer.ts';
import type { NodeContext } from '../../../store/context.ts';
import type { ChosenFlags } from './chosen-flags.ts';

type Dependencies = Pick<NodeContext, 'links' | 'catalog' | 'clock' | 'peers' | 'store'>;

/** Notices to other replicas that ballots are chosen are collected for this long, and then sent in one batch. */
const BATCH_DELAY_MS = 5;
const [EARLY_ENTRIES_MIN, ENTRIES_MAX] = [8, 2_048];

interface ChosenListener {
  /** Called for each ballot that another node reports as chosen, with the round trip to that node. */
  onChosenElsewhere(key: RecordKey, ballot: Ballot, rttMs: number): void;
}

/** The chosen ballots of one proposer, for one message. */
interface Entries {
  readonly keys: RecordKey[];
  readonly rounds: number[];
}

/**
 * Notifies the other replicas that a ballot is chosen, so that their reads at level `eventual` show its value. Delivery is best effort:
 * if a notice is lost, replication brings the value later. A node *flags* a ballot when it records in memory that the
 * ballot is chosen (`ChosenFlags`).
 *
 * Notices go to all *holders* of a key (`holders`, `isHeldHere`): the stores that receive its writes. During a layout
 * change, these include more stores than the replicas that serve the key (`isReplicaHere`).
 */
export class ChosenNotices {
  readonly #context: Dependencies;
  readonly #flags: ChosenFlags;
  readonly #pending = new PendingBatch<Map<NodeName, Map<ProposerId, Entries>>>({
    create: () => new Map(),
    schedule: (send) => this.#context.clock.timer(BATCH_DELAY_MS, send),
    send: (byNode) => {
      for (const [node, byProposer] of byNode) this.#send(node, byProposer);
    },
  });

  constructor(context: Dependencies, flags: ChosenFlags) {
    this.#context = context;
    this.#flags = flags;
  }

  /**
   * Flags a ballot as chosen on this node, and queues notices for the other nodes.
   * `isMissingHere` is true if this store has not accepted the ballot.
   */
  announce(key: RecordKey, ballot: Ballot, isMissingHere = false): void {
    const { catalog, peers } = this.#context;
    const isOwnProposal = proposerStoreOf(ballot.proposer) === this.#context.store.id;
    // The last argument of `add` says whether the proposing store is known to have the value, and so will replicate it.
    if (!isMissingHere || catalog.isReplicaHere(key)) this.#flags.add(key, ballot, isOwnProposal && !isMissingHere);
    // If this store proposed the value but has not accepted it, do not notify the replicas that it is
    // chosen. They would rely on this store to replicate the value, which it cannot do. Without a notice,
    // one of them proposes the value again (`UnfinishedProposals`).
    if (isOwnProposal && isMissingHere) {
      // This node's pings then warn the peers that their keys may be out of date. Definitions have their own check.
      if (!isInCatalog(key)) peers.onUndeliveredNotice();
      return;
    }
    // Notify every node of each store. Several nodes can share one store (PostgreSQL), and each keeps in its own memory which ballots
    // are chosen.
    for (const { store } of catalog.holders(key)) {
      for (const peer of peers.nodesOf(store)) if (peer.isUp) this.#add(peer.node, key, ballot);
    }
  }

  #add(node: NodeName, key: RecordKey, { round, proposer }: Ballot): void {
    const byNode = this.#pending.open();
    const byProposer = byNode.get(node) ?? new Map<ProposerId, Entries>();
    byNode.set(node, byProposer);
    const entries = byProposer.get(proposer) ?? { keys: [], rounds: [] };
    byProposer.set(proposer, entries);
    entries.keys.push(key);
    entries.rounds.push(round);
    if (entries.keys.length >= ENTRIES_MAX) this.sendNowTo(node);
  }

  /** Sends the node's notices before their batch is due, unless they are too few to be worth a message. */
  sendNowTo(node: NodeName): void {
    const byNode = this.#pending.current;
    const byProposer = byNode?.get(node);
    if (!byProposer?.values().some(({ keys }) => keys.length >= EARLY_ENTRIES_MIN)) return;
    byNode?.delete(node);
    this.#send(node, byProposer);
  }

  /** Handles a peer's notice: flags each ballot in it as chosen, if this store holds the key. */
  onChosen(peer: Peer, { proposer, keys, rounds, notices = 0 }: Message<'chosen'>, listener: ChosenListener): void {
    peer.notices.onNotice(notices, this.#context.clock.monotonicMs());
    const isReportedByProposer = proposerStoreOf(proposer) === peer.storeId;
    keys.forEach((key, at) => {
      const round = rounds[at];
      if (round === undefined || !this.#context.catalog.isHeldHere(key)) return;
      const ballot = { round, proposer };
      listener.onChosenElsewhere(key, ballot, peer.nearestRttMs ?? 0);
      this.#flags.add(key, ballot, isReportedByProposer);
    });
  }

  /**
   * Called when a peer reconnects, or subscribes to this store's changes again. The peer may have missed
   * notices that ballots are chosen, or lost them in a restart.
   */
  onPeerReconnected(): void {
    this.#flags.onNoticeMissed();
  }

  /**
   * Called when all replicas have accepted the ballot. They are also notified that it is chosen, so
   * replication need not send them the row.
   */
  onAcceptedByAll(key: RecordKey, ballot: Ballot): void {
    this.#flags.onAcceptedByAll(key, ballot);
  }

  stop(): void {
    this.#pending.flush();
  }

  #send(node: NodeName, byProposer: ReadonlyMap<ProposerId, Entries>): void {
    const { peers, links } = this.#context;
    // Notices are numbered per peer, so that the peer can detect a lost one.
    const noticeCounts = peers.get(node)?.notices;
    if (!noticeCounts) return;
    for (const [proposer, { keys, rounds }] of byProposer) {
      noticeCounts.sent += 1;
      if (links.send(node, { kind: 'chosen', proposer, keys, rounds, notices: noticeCounts.sent })) continue;
      this.#flags.onNoticeMissed();
      peers.onUndeliveredNotice();
    }
  }
}
