import type { StoreName } from '../../base/ids.ts';
import { type Quorum, satisfiesQuorum } from '../../cluster/placement/quorum.ts';
import { descends } from '../../record/causality/version-vector.ts';
import type { VersionedRecord } from '../../record/entries/record.ts';
import { mergeRecords } from '../../record/merge/merge.ts';

/** The state of a quorum read of one eventual key: which replicas have replied or failed, and the merge of their records. Immutable. */
export interface QuorumRead {
  readonly replicas: readonly StoreName[];
  readonly quorum: Quorum;
  readonly replies: ReadonlyMap<StoreName, VersionedRecord | undefined>;
  readonly failed: ReadonlySet<StoreName>;
  readonly merged: VersionedRecord | undefined;
}

const NO_REPLIES: QuorumRead['replies'] = new Map();
const NO_STORES: QuorumRead['failed'] = new Set();

export function startRead(replicas: readonly StoreName[], quorum: Quorum): QuorumRead {
  return { replicas, quorum, replies: NO_REPLIES, failed: NO_STORES, merged: undefined };
}

/** Adds a replica's reply, and merges its record into the result. Each store counts once, with its first reply. */
export function addReply(read: QuorumRead, store: StoreName, record: VersionedRecord | undefined): QuorumRead {
  if (!read.replicas.includes(store) || read.replies.has(store)) return read;
  const needsMerge = record !== undefined && record !== read.merged;
  const merged = needsMerge && read.merged ? mergeRecords(read.merged, record).record : (read.merged ?? record);
  const replies = new Map<StoreName, VersionedRecord | undefined>();
  for (const [other, reply] of read.replies) replies.set(other, reply);
  replies.set(store, record);
  const failed = read.failed.has(store) ? new Set([...read.failed].filter((other) => other !== store)) : read.failed;
  return { replicas: read.replicas, quorum: read.quorum, replies, failed, merged };
}

/** Records that a replica failed to reply. Ignored if the replica has already replied, and a later reply still counts. */
export function addReadFailure(read: QuorumRead, store: StoreName): QuorumRead {
  if (!read.replicas.includes(store) || read.replies.has(store)) return read;
  return { ...read, failed: new Set(read.failed).add(store) };
}

export function isReadDecided(read: QuorumRead): boolean {
  return satisfiesQuorum(read.quorum, read.replies);
}

/** Whether so many replicas have failed that the read can no longer reach its quorum. */
export function isReadImpossible(read: QuorumRead): boolean {
  const { replicas, failed, quorum } = read;
  const remainingReplicas = { size: replicas.length - failed.size, has: (store: StoreName) => !failed.has(store) };
  return !isReadDecided(read) && !satisfiesQuorum(quorum, remainingReplicas);
}

/** The replicas whose reply lacks something that another reply had. They need read repair. */
export function staleReplicas(read: QuorumRead): readonly StoreName[] {
  const { merged } = read;
  if (!merged) return [];
  const stale: StoreName[] = [];
  for (const [store, record] of read.replies) if (!record || isBehind(record, merged)) stale.push(store);
  return stale;
}

function isBehind(record: VersionedRecord, merged: VersionedRecord): boolean {
  if (record === merged) return false;
  if (!descends(record.vector, merged.vector) || record.siblings.length !== merged.siblings.length) return true;
  return record.changes?.bytes !== merged.changes?.bytes;
}
