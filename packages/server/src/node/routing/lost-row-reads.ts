// Keeps a read of a key in an eventual namespace from taking a lost row for a key that does not exist.

import { storeNameOf } from '@meridian/core/base/ids';
import { addReply, type QuorumRead } from '@meridian/core/replication/quorums/read';
import { quorumUnavailable } from '../runtime/errors.ts';
import { isWhole, mayTrustOtherReplicas, refillAdvice, storesLackingRows } from '../store/losses/lacking-stores.ts';
import type { ReadOutcome } from './outcomes.ts';
import { type ReplicaRead, readFromBootstrappedReplica } from './replica-reads.ts';

type Dependencies = Parameters<typeof readFromBootstrappedReplica>[0];

/**
 * Repeats a read at another replica if an incomplete store has found no record. Without a whole replica's response the
 * key counts as absent, as it does at any replica that is cut off, but the result's staleness is unknown.
 */
export function confirmAbsence(
  context: Dependencies,
  read: ReplicaRead,
  outcome: ReadOutcome,
): ReadOutcome | Promise<ReadOutcome> {
  return outcome.record || !context.incompleteStores.has(outcome.store)
    ? outcome
    : readElsewhere(context, read, outcome);
}

async function readElsewhere(context: Dependencies, read: ReplicaRead, absence: ReadOutcome): Promise<ReadOutcome> {
  const lacking = storesLackingRows(context);
  const found = mayTrustOtherReplicas(context.catalog.replicas(read.key), lacking)
    ? await readFromBootstrappedReplica(context, read)
    : undefined;
  if (!found || !(found.record || isWhole(context, lacking, storeNameOf(found.store))))
    return { ...absence, stalenessMs: null };
  const hops = [...absence.hops, ...found.hops.map((hop) => ({ ...hop, round: absence.rounds + 1 }))];
  return { ...found, asked: 2, answered: 2, hops, rounds: absence.rounds + 1 };
}

/**
 * Call this if a majority has found no record. Adds the reply of a whole replica if all of that majority lacks rows.
 * @throws QUORUM_UNAVAILABLE if the key has such a replica, and it does not respond
 */
export async function confirmAbsenceAtMajority(
  context: Dependencies,
  read: ReplicaRead,
  majority: QuorumRead,
): Promise<QuorumRead> {
  const { catalog } = context;
  const [lacking, asked] = [storesLackingRows(context), [...majority.replies.keys()]];
  const others = catalog
    .replicas(read.key)
    .filter(({ store }) => !lacking.includes(store) && !catalog.layout.isRetiredAndAway(store));
  if (others.length === 0 || asked.some((store) => !lacking.includes(store))) return majority;
  const found = await readFromBootstrappedReplica(context, read);
  const source = found && others.find(({ store }) => store === storeNameOf(found.store));
  if (source) return addReply(majority, source.store, found.record);
  throw quorumUnavailable(majority.quorum, asked.length, others, `${refillAdvice(asked)}. Nothing was done.`);
}
