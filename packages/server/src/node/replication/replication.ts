// The entry file of replication/. Each store sends its writes to every other store in a *stream* of batches. The
// receiving node requests the stream, and is then said to *follow* the sending store, the *origin*.

import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { Random } from '../../ports/random.ts';
import type { MessageHandlers } from '../cluster/handlers.ts';
import type { Peer } from '../cluster/peer.ts';
import { AwaitedClaims } from '../eventual/awaited-claims.ts';
import { STREAM_LIMITS, type StreamLimits } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';
import { StoreIdentity } from '../store/identity/identity.ts';
import type { WriteGate } from '../store/identity/write-gate.ts';
import { onCommitted } from '../store/shared-store-nodes.ts';
import type { Strong } from '../strong/strong.ts';
import { LinkOwner } from './link-owner.ts';
import { StreamReceiver } from './receiver.ts';
import { StreamSender } from './sender.ts';

type Dependencies = Pick<
  NodeContext,
  // The store, and the state that tracks which data it may be missing.
  | (
      | 'appliedSequences'
      | 'bootstrap'
      | 'incompleteStores'
      | 'catchUp'
      | 'localStore'
      | 'losses'
      | 'status'
      | 'store'
      | 'valueCompressor'
    )
  // The other replicas, and the connections to them.
  | ('self' | 'catalog' | 'placement' | 'layoutFingerprint' | 'peers' | 'links' | 'calls' | 'sharedCalls')
  // The process.
  | ('clock' | 'clusterClock' | 'cacheLimits' | 'hashes' | 'log' | 'metrics')
>;

interface Collaborators {
  readonly random: Random;
  readonly limits: StreamLimits | undefined;
  /** Blocks writes until this store is known not to have lost any, or has taken a new id. */
  readonly gate: WriteGate;
  /** The current id of each store, kept on disk so that Paxos can ignore the votes of lost disks. */
  readonly knownStores: Strong['knownStores'];
  /** Called when this store's id must be sent to a peer again. */
  readonly sendHello: (peer: Peer) => void;
}

export interface Replication {
  readonly sender: StreamSender;
  readonly receiver: StreamReceiver;
  /** Gives this store a new id if its disk turns out to lack writes that it once made. */
  readonly identity: StoreIdentity;
  /** If several nodes share this store, picks the one that replicates from each other store. */
  readonly linkOwner: LinkOwner;
  /** Lets a write wait until other replicas have acknowledged it in their streams. */
  readonly awaitedClaims: AwaitedClaims;
  readonly messages: MessageHandlers<'follow' | 'unfollow' | 'replicationBatch' | 'applied' | 'committed'>;
}

/** Builds the replication streams, and the check of this store's id that they depend on. */
export function buildReplication(context: Dependencies, collaborators: Collaborators): Replication {
  const { peers, store, status } = context;
  const { random, limits = STREAM_LIMITS, gate, knownStores, sendHello } = collaborators;
  const identity = new StoreIdentity(context, gate, {
    sendHello,
    resubscribeToAllPeers: () => receiver.followAllAgain(),
  });
  const sender = new StreamSender(context, {
    limits,
    // A peer has seen this store's writes up to the sequence `seen`, and this disk may lack some of them.
    // `isSurelyBehind` says that the loss is already proven.
    onOwnWriteMissing: (seen, isSurelyBehind) => identity.takeNewIdIfBehind(seen, isSurelyBehind),
    saveStoreId: (id) => knownStores.recordStoreId(id),
    onClaim: (...claim) => awaitedClaims.onClaim(...claim),
  });
  const awaitedClaims: AwaitedClaims = new AwaitedClaims(context, sender);
  const linkOwner = new LinkOwner(context);
  // Stream requests are numbered from a random start, so that late batches from before a restart match none.
  const receiver: StreamReceiver = new StreamReceiver(context, random.uint32() * 2 ** 16, {
    limits,
    linkOwner,
    // A shared database may have been restored from a backup, and have lost writes. It replicates from peers only after
    // that is ruled out (`mayReplicate`), because merging their changes advances its sequence, which would hide the
    // loss. An embedded store need not wait, because it remembers the sequence that it had at startup.
    // With a mismatch, it would reject every batch.
    mayFollow: () => !store.shared || (status.mayReplicate && !status.hasMismatch),
    onProgress: (origin) => onProgress(context, origin),
    onOwnWriteMissing: (sequence) => identity.takeNewIdIfBehind(sequence),
  });
  return {
    sender,
    receiver,
    identity,
    linkOwner,
    awaitedClaims,
    messages: {
      follow: (message, peer) => sender.onFollow(peer.node, peer.storeName, message),
      unfollow: (message, peer) => sender.onUnfollow(peer.node, message),
      replicationBatch: (message, peer) => receiver.onChanges(peer.node, message),
      // A follower acknowledges that batches are on its disk.
      applied: (message, peer) => sender.onApplied(peer.node, message),
      // Not part of a stream: another node that shares this store's database reports one of its commits.
      committed: (message, peer) => {
        if (peers.sharesStore(peer)) onCommitted(context, message);
      },
    },
  };
}

/**
 * Called after changes from the store `origin` were merged. Notifies what may be waiting for those changes: reads with a session token, the
 * tracking of this store's staleness, its readiness, and the bootstrap of this store.
 */
function onProgress({ catchUp, peers, appliedSequences, bootstrap }: Dependencies, origin: StoreId): void {
  for (const peer of peers.nodesOf(storeNameOf(origin)))
    if (peer.storeId === origin) peers.updateCaughtUpTimes(peer, appliedSequences.appliedSequenceOf);
  appliedSequences.onProgress();
  catchUp.onProgress();
  bootstrap.onProgress();
}
