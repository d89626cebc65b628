import {
  addDurable,
  addWriteFailure,
  isWriteDecided,
  isWriteImpossible,
  type QuorumWrite,
  startWrite,
} from '@meridian/core/coordination/write';
import type { RecordKey, StoreName } from '@meridian/core/ids';
import type { Replica } from '@meridian/core/placement/by-distance';
import type { Quorum } from '@meridian/core/placement/quorum';
import { MERGE, mergeResult } from '@meridian/core/wire/calls';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Peers } from '../cluster/peers.ts';
import type { NodeContext } from '../context.ts';
import type { Hop } from '../service/key-values.ts';
import { storeWithin } from '../store/readiness.ts';
import { roundMs } from '../timing.ts';

export interface WriteToReplicate {
  readonly key: RecordKey;
  readonly bytes: Uint8Array;
  readonly replicas: readonly Replica[];
  /** Replicas that are known to have the record on disk. */
  readonly durable: readonly StoreName[];
  readonly quorum: Quorum;
  readonly timeoutMs: number;
  readonly requestId: string;
  /** Which round of the request this is, and when it begins: for the hops. */
  readonly round: number;
  readonly atMs: number;
}

export interface ReplicatedWrite {
  readonly write: QuorumWrite;
  readonly hops: readonly Hop[];
}

/**
 * Sends a record to all replicas that are not known to have it. Resolves once a quorum has it on disk, or so many have
 * failed that this is impossible: `isWriteDecided` tells the two apart.
 */
export function replicateWrite(context: NodeContext, input: WriteToReplicate): Promise<ReplicatedWrite> {
  const { self, clock, localStore } = context;
  const { key, bytes, replicas, timeoutMs } = input;
  const startedAtMs = clock.monotonicMs();
  const hops: Hop[] = [];
  let write = startWrite(
    replicas.map(({ store }) => store),
    input.quorum,
  );
  for (const store of input.durable) write = addDurable(write, store);
  return new Promise((resolve) => {
    const onOutcome = (next: QuorumWrite): void => {
      write = next;
      if (isWriteDecided(write) || isWriteImpossible(write)) resolve({ write, hops: [...hops] });
    };
    const follow = <Result>(store: StoreName, merged: Promise<Result>, onDurable: (result: Result) => void): void => {
      merged.then(
        (result) => {
          onDurable(result);
          onOutcome(addDurable(write, store));
        },
        () => onOutcome(addWriteFailure(write, store)),
      );
    };
    onOutcome(write);
    for (const { store } of replicas) {
      if (write.durable.has(store)) continue;
      // A store that is being filled counts in no majority.
      if (store === self.store && !context.filling.isFilled()) onOutcome(addWriteFailure(write, store));
      else if (store === self.store)
        follow(store, storeWithin(context, timeoutMs, localStore.merge([{ key, bytes }])), () => undefined);
      else
        follow(store, mergeAt(context, store, input), ({ node, region }) => {
          const ms = roundMs(clock.monotonicMs() - startedAtMs);
          hops.push({ node, region, round: input.round, atMs: input.atMs, ms });
        });
    }
  });
}

/**
 * Sends the record to a node of the store, and to the next one if that fails: merging twice does no harm. Resolves to the node that has it
 * on disk.
 */
async function mergeAt(
  { peers, calls, clock }: NodeContext,
  store: StoreName,
  { key, bytes, requestId, timeoutMs }: WriteToReplicate,
): Promise<Peer> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const asked = new Set<Peer>();
  let failure: unknown = new CallFailed(`${store} has no node`, false);
  for (let peer = peers.ofStore(store); peer; peer = otherNode(peers, store, asked)) {
    asked.add(peer);
    const leftMs = Math.max(1, deadlineMs - clock.monotonicMs());
    try {
      await calls.call(peer.node, requestId, leftMs, [MERGE, [[key, bytes]]], mergeResult);
      return peer;
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

function otherNode(peers: Peers, store: StoreName, asked: ReadonlySet<Peer>): Peer | undefined {
  return peers.nodesOf(store).find((peer) => !asked.has(peer) && peers.isLive(peer));
}
