import type { StoreName } from '../../base/ids.ts';
import { type Quorum, satisfiesQuorum } from '../../cluster/placement/quorum.ts';

/** The state of a quorum write of one eventual key: which replicas have it on disk, and which have failed. Immutable. */
export interface QuorumWrite {
  readonly replicas: readonly StoreName[];
  readonly quorum: Quorum;
  readonly durable: ReadonlySet<StoreName>;
  readonly failed: ReadonlySet<StoreName>;
}

export function startWrite(replicas: readonly StoreName[], quorum: Quorum): QuorumWrite {
  return { replicas, quorum, durable: new Set(), failed: new Set() };
}

/** Records that a replica has the write on disk. Each store counts once. */
export function addDurable(write: QuorumWrite, store: StoreName): QuorumWrite {
  if (!write.replicas.includes(store) || write.durable.has(store)) return write;
  const failed = new Set(write.failed);
  failed.delete(store);
  return { ...write, durable: new Set(write.durable).add(store), failed };
}

/**
 * Records that a replica failed to acknowledge the write. It may have stored the write anyway: a
 * failure never proves that nothing happened.
 */
export function addWriteFailure(write: QuorumWrite, store: StoreName): QuorumWrite {
  if (!write.replicas.includes(store) || write.durable.has(store)) return write;
  return { ...write, failed: new Set(write.failed).add(store) };
}

export function isWriteDecided(write: QuorumWrite): boolean {
  return satisfiesQuorum(write.quorum, write.durable);
}

/** Whether so many replicas have failed that the write can no longer reach its quorum. */
export function isWriteImpossible(write: QuorumWrite): boolean {
  const { replicas, failed, quorum } = write;
  const remainingReplicas = { size: replicas.length - failed.size, has: (store: StoreName) => !failed.has(store) };
  return !isWriteDecided(write) && !satisfiesQuorum(quorum, remainingReplicas);
}
