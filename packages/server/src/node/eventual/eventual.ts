// The entry file of eventual/: reads and writes of eventual namespaces.

import type { RecordKey } from '@meridian/core/base/ids';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { NodeContext } from '../store/context.ts';
import { AbsentRecords } from './absent-records.ts';
import type { AwaitedClaims } from './awaited-claims.ts';
import { DeciderReads } from './decider-reads.ts';
import { DivertedWrites } from './diverted-writes.ts';
import { KeyReservations } from './key-reservations.ts';
import { ReadBeforeWrite } from './read-before-write.ts';
import { RecordReads } from './record-reads.ts';
import { RecordWrites } from './record-writes.ts';
import { RegionalMajority } from './regional-majority.ts';

type Dependencies = Pick<
  NodeContext,
  // The store, and the data that it may lack.
  | ('store' | 'localStore' | 'storeChunks' | 'waitUntilWritable')
  | ('appliedSequences' | 'bootstrap' | 'catchUp' | 'incompleteStores' | 'lostKeys' | 'status')
  // The other replicas, and the means of reaching them.
  | ('self' | 'catalog' | 'placement' | 'peers' | 'calls' | 'sharedCalls')
  // The process.
  | ('clock' | 'clusterClock' | 'sleeps' | 'lifecycle' | 'hashes' | 'log' | 'metrics' | 'upgrade')
>;

interface Collaborators {
  /** Lets a write wait until the replication streams confirm that other replicas have it. */
  readonly awaitedClaims: AwaitedClaims;
  /**
   * Prepares a stored row for a peer that reads it. This node may know that Paxos has chosen a strong key's value
   * before the row on disk says so. `visibleBytes` adds that fact.
   */
  readonly view: { visibleBytes(key: RecordKey, bytes: Uint8Array): Uint8Array };
}

export interface Eventual {
  readonly recordReads: RecordReads;
  readonly deciderReads: DeciderReads;
  readonly recordWrites: RecordWrites;
  readonly absentRecords: AbsentRecords;
  readonly calls: CallHandlers<'read' | 'readMany' | 'readStep' | 'write' | 'writeMany' | 'writeStep'>;
}

/** Builds the components that read and write the records of eventual namespaces. */
export function buildEventual(context: Dependencies, { awaitedClaims, view }: Collaborators): Eventual {
  // Removes local records that other stores have deleted and garbage-collected.
  const absentRecords = new AbsentRecords(context);
  // Tracks the writes that went to other regions while this node's database was unavailable.
  const diverted = new DivertedWrites(context);
  const regionalMajority = new RegionalMajority(context);
  const recordReads = new RecordReads(context, absentRecords, diverted, regionalMajority, (key, bytes) =>
    view.visibleBytes(key, bytes),
  );
  const reservations = new KeyReservations(context);
  // Reads a key at its *decider*, the replica that serializes the key's writes in a region.
  const deciderReads = new DeciderReads(context, recordReads, reservations);
  const readBeforeWrite = new ReadBeforeWrite(context, recordReads, absentRecords, regionalMajority);
  const recordWrites = new RecordWrites(context, readBeforeWrite, awaitedClaims, reservations, diverted);
  return {
    recordReads,
    deciderReads,
    recordWrites,
    absentRecords,
    calls: {
      read: (call, _from, _request, deadline) => recordReads.onCall(call, deadline),
      readMany: ({ keys }) => recordReads.onManyCall(keys),
      readStep: (call, from, { requestId }, deadline) => deciderReads.onCall(from, call, requestId, deadline),
      write: (call, from, { requestId }, deadline) => recordWrites.onCall(from, call, requestId, deadline),
      writeMany: (call, from, { requestId }, deadline) => recordWrites.onManyCall(from, call, requestId, deadline),
      writeStep: (call, from, { requestId }, deadline) => recordWrites.onStepCall(from, call, requestId, deadline),
    },
  };
}
