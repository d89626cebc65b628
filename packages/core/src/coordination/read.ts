import { mergeRecords } from '../causality/merge.ts';
import type { VersionedRecord } from '../causality/record.ts';
import { descends } from '../causality/version-vector.ts';
import type { StoreName } from '../ids.ts';
import { isEnough, type Quorum } from '../placement/quorum.ts';

/** The state of a quorum read of one eventual key: which replicas have replied or failed, and the merge of their records. Immutable. */
export interface QuorumRead {
  readonly replicas: readonly StoreName[];
  readonly quorum: Quorum;
  readonly replies: ReadonlyMap<StoreName, VersionedRecord | undefined>;
  readonly failed: ReadonlySet<StoreName>;
  readonly merged: VersionedRecord | undefined;
}

export function startRead(replicas: readonly StoreName[], quorum: Quorum): QuorumRead {
  return { replicas, quorum, replies: new Map(), failed: new Set(), merged: undefined };
}

/** Adds a replica's reply, and merges its record into the result. Each store counts once, with its first reply. */
export function addReply(read: QuorumRead, store: StoreName, record: VersionedRecord | undefined): QuorumRead {
  if (!read.replicas.includes(store) || read.replies.has(store)) return read;
  const merged = record ? mergeRecords(read.merged, record).record : read.merged;
  const failed = new Set(read.failed);
  failed.delete(store);
  return { ...read, replies: new Map(read.replies).set(store, record), failed, merged };
}

/** Notes that a replica failed to answer. This is ignored if it has replied already, and a later reply still counts. */
export function addReadFailure(read: QuorumRead, store: StoreName): QuorumRead {
  if (!read.replicas.includes(store) || read.replies.has(store)) return read;
  return { ...read, failed: new Set(read.failed).add(store) };
}

export function isReadDecided(read: QuorumRead): boolean {
  return isEnough(read.quorum, read.replies);
}

/** Whether so many replicas have failed that the read can no longer reach its quorum. */
export function isReadImpossible(read: QuorumRead): boolean {
  const { replicas, failed, quorum } = read;
  const others = { size: replicas.length - failed.size, has: (store: StoreName) => !failed.has(store) };
  return !isReadDecided(read) && !isEnough(quorum, others);
}

/** The replicas whose reply lacks something that another reply had. They need read repair. */
export function staleReplicas(read: QuorumRead): readonly StoreName[] {
  const { merged } = read;
  if (!merged) return [];
  return [...read.replies].filter(([, record]) => !record || isBehind(record, merged)).map(([store]) => store);
}

function isBehind(record: VersionedRecord, merged: VersionedRecord): boolean {
  if (!descends(record.vector, merged.vector) || record.siblings.length !== merged.siblings.length) return true;
  return record.changes?.bytes !== merged.changes?.bytes;
}
