import type { StoreId } from '@meridian/core/base/ids';
import type { Peer } from '../cluster/peer.ts';
import { AwaitedClaims } from '../eventual/awaited-claims.ts';
import { WriterBrake } from '../gc/writer-brake.ts';
import { Heartbeat } from '../heartbeat/heartbeat.ts';
import { LinkOwner } from '../replication/link-owner.ts';
import { StreamReceiver } from '../replication/receiver.ts';
import { StreamSender } from '../replication/sender.ts';
import { STREAM_LIMITS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';
import { StoreIdentity } from '../store/identity.ts';
import type { WriteGate } from '../store/write-gate.ts';
import type { Strong } from '../strong/strong.ts';
import type { NodeOptions } from './node-options.ts';

/** Builds the replication streams, the heartbeat, and the check of this store's id, on which both depend. */
export function connectStreams(
  context: NodeContext,
  { random, streamLimits: limits = STREAM_LIMITS }: NodeOptions,
  gate: WriteGate,
  knownStores: Strong['knownStores'],
  onStoreReplaced: (peer: Peer, formerId: StoreId) => void,
) {
  const { store, status } = context;
  const sender = new StreamSender(context, {
    limits,
    onOwnWriteMissing: (seen, isSurelyBehind) => identity.takeNewIdIfBehind(seen, isSurelyBehind),
    learn: (id) => knownStores.learn(id),
    onClaim: (...claim) => awaitedClaims.onClaim(...claim),
  });
  context.links.onStreamMoved = (node) => sender.onRoom(node);
  const awaitedClaims: AwaitedClaims = new AwaitedClaims(context, sender);
  const linkOwner = new LinkOwner(context);
  const receiver = new StreamReceiver(context, random.uint32() * 2 ** 16, {
    limits,
    linkOwner,
    // A shared database may have been restored from a backup, and have lost writes. It follows its peers only after that is ruled out
    // (`mayReplicate`), because merging their changes advances its sequence, which would hide the loss. An embedded store need not wait, because
    // it remembers the sequence that it had at startup.
    mayFollow: () => !store.shared || status.mayReplicate,
    onProgress: (origin) => onProgress(context, origin),
    onOwnWriteMissing: (sequence) => identity.takeNewIdIfBehind(sequence),
  });
  const identity = new StoreIdentity(context, gate, {
    greet: (peer) => heartbeat.greet(peer),
    followAllAgain: () => receiver.followAllAgain(),
  });
  const brake = new WriterBrake(context.clock);
  const heartbeat = new Heartbeat(context, identity, brake, {
    onGreeted: (peer) => receiver.follow(peer),
    onStoreReplaced,
  });
  return { sender, awaitedClaims, linkOwner, receiver, identity, heartbeat, brake };
}

export type Streams = ReturnType<typeof connectStreams>;

/**
 * Called after changes from the store `origin` were merged. Notifies what may be waiting for those changes: reads with a session token, the
 * tracking of this store's staleness, its readiness, and the bootstrap of this store.
 */
function onProgress({ absence, peers, coverage, bootstrap }: NodeContext, origin: StoreId): void {
  for (const peer of peers.all()) if (peer.storeId === origin) peers.refresh(peer, coverage.appliedOf);
  coverage.onProgress();
  absence.onProgress();
  bootstrap.onProgress();
}
