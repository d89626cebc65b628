// Builds the errors that several components of a node throw.

import { type Figures, MeridianError } from '@meridian/core/base/errors';
import type { NodeStatus } from '@meridian/core/cluster/node-status';
import { type Replica, regionsOf } from '@meridian/core/cluster/placement/by-distance';
import type { Quorum } from '@meridian/core/cluster/placement/quorum';

export const STORE_NOT_READY_TEXT = 'This store is still checking with its peers whether its disk is out of date.';

/** The error for a request that reached too few replicas. `outcome` is a sentence that tells the client whether anything was done. */
export function quorumUnavailable(
  quorum: Quorum,
  reached: number,
  missing: readonly Replica[],
  outcome = 'Nothing was written.',
): MeridianError {
  const required = requiredReplicasToReport(quorum, reached);
  const missingRegions = regionsOf(missing);
  const missingText = missingRegions.length > 0 ? ` Missing: ${missingRegions.join(', ')}.` : '';
  const detail = `The request needs ${required} replicas but reached ${reached}.${missingText} ${outcome} Try again later.`;
  return new MeridianError('QUORUM_UNAVAILABLE', detail, { required, reached, missingRegions });
}

/**
 * Builds the end of an error message about missing replicas. That is `outcome`, a sentence that says
 * whether anything was done. If this node's own store is unavailable, a sentence that says so comes
 * first, so that operators do not search for a network fault.
 */
export function explainMissingReplicas(
  { bootstrap, status }: { readonly bootstrap: { isBootstrapped(): boolean }; readonly status: NodeStatus },
  outcome: string,
): string {
  if (!bootstrap.isBootstrapped())
    return `The store of this node is bootstrapping, and does not count towards a quorum yet. ${outcome}`;
  if (status.hasMismatch) return `The database of this node has lost rows. ${outcome}`;
  return status.isStoreReachable ? outcome : `The database of this node does not respond. ${outcome}`;
}

/**
 * The number of required replicas to report in an error: always more than were `reached`. During a layout change a quorum is needed in
 * both layouts, so a request can fail although it reached the nominal number.
 */
export function requiredReplicasToReport({ required }: Quorum, reached: number): number {
  return Math.max(required, reached + 1);
}

export function outcomeUnknown(reason: string, details: Figures): MeridianError {
  return new MeridianError(
    'OUTCOME_UNKNOWN',
    `${reason} The write may still be applied: read the key to find out.`,
    details,
  );
}

export function noReplicaReached(replicas: readonly Replica[], outcome = 'Nothing was read.'): MeridianError {
  const missingRegions = regionsOf(replicas);
  const stores = replicas.length > 0 ? ` It is stored on ${replicas.map(({ store }) => store).join(', ')}.` : '';
  const detail = `No replica of this key can be reached in ${missingRegions.join(', ')}.${stores} ${outcome} Try again later.`;
  return new MeridianError('REPLICA_UNAVAILABLE', detail, { missingRegions });
}

/** The error for a listing or a watch, if none of the replicas of one of its partitions can serve it. */
export function noPartitionReplicaReached(replicas: readonly Replica[]): MeridianError {
  const stores = replicas.map(({ store }) => store).join(', ');
  const detail = `Some of these keys are stored only on ${stores}, and none of these stores can be reached. Try again later.`;
  return new MeridianError('REPLICA_UNAVAILABLE', detail, { missingRegions: regionsOf(replicas) });
}

/** The error for a peer that requests a key for which this store is not a replica. */
export function noReplicaHere(): MeridianError {
  return new MeridianError('REPLICA_UNAVAILABLE', 'This node holds no replica of the key. Ask another node.');
}

/**
 * The error for a request to a node that is outside the cluster. `readRejectionReason` says why, as a phrase about the
 * node.
 */
export function notInLayout({ readRejectionReason }: NodeStatus): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    `${readRejectionReason?.replace(/^it/, 'This node')}. Nothing was done. Ask another node.`,
  );
}

export function notReady(): MeridianError {
  return new MeridianError('REPLICA_UNAVAILABLE', `${STORE_NOT_READY_TEXT} Try again in a moment.`);
}

export function notReadyToWrite(): MeridianError {
  return new MeridianError('STORE_UNAVAILABLE', `${STORE_NOT_READY_TEXT} Nothing was written. Try again in a moment.`);
}

export function noReplicaRespondedInTime(): MeridianError {
  return new MeridianError('REPLICA_UNAVAILABLE', 'No replica responded in time. Try again later.');
}

export function storeTooSlow(): MeridianError {
  return new MeridianError('REPLICA_UNAVAILABLE', 'The store of this node did not respond in time. Try again later.');
}

export function storeUnreadable(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'The store of a replica could not be read. Try again later, and run "meridian status" to find the failing node.',
  );
}

/** The error for work that only this node's store can do, while its database does not respond. */
export function storeUnreachable(): MeridianError {
  return new MeridianError(
    'STORE_UNAVAILABLE',
    'The database of this node does not respond. Nothing was done. Try again later.',
  );
}

/** The rejection of a forwarded write whose `WritePermit` has expired. A sender that is still waiting tries the next replica. */
export function permitExpired(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'The write was forwarded to another node, and was delayed for too long. Nothing was written. Try again.',
  );
}
