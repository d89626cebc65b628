import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';

/** Bugs in what keeps the cost of a write independent of the number of stores: short vectors, short sessions and deferred claims. */
export const SMALL_RECORD_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'new-record-names-only-replicas': {
    rule: 'a new record supersedes the removed writes of former replicas',
    edits: [
      {
        file: `${NODE}/store/metadata/removed-summaries.ts`,
        find: '?? removedWritesInPartition(removed, partition)',
        replacement:
          '?? new Map([...removed.seen].filter(([id]) => catalog.holders(key).some(({ store }) => id.startsWith(store))))',
      },
    ],
    foundBy: scenario('small-records', 'newValueSupersedesWriteOfFormerReplica'),
  },
  'removal-forgets-earlier-partitions': {
    rule: 'the summary of removed records keeps every partition in which a store has written',
    edits: [{ file: 'packages/core/src/replication/removed-writes.ts', find: 'before | more', replacement: 'more' }],
    foundBy: scenario('small-records', 'newDiskSupersedesWhatPeersRemoved'),
  },
  'new-disk-takes-no-scope': {
    rule: 'a new disk learns in which partitions the removed writes were',
    edits: [{ file: `${NODE}/gc/removed-elsewhere.ts`, find: ', scope: all.scope', replacement: '' }],
    foundBy: scenario('small-records', 'valueDoesNotNameEveryStore'),
  },
  'removal-waits-for-unrelated-store': {
    rule: 'the removal of a key waits only for its replicas',
    edits: [
      {
        file: `${NODE}/gc/dead-rows.ts`,
        find: 'reports.latestUsableReport(name, replicas)',
        replacement: 'reports.latestUsableReport(name)',
      },
    ],
    foundBy: scenario('small-records', 'removalGoesOnBesideAbsentStore'),
  },
  'settled-without-all-stores': {
    rule: 'a value stores the writes of its session that some store lacks',
    edits: [{ file: `${NODE}/kv/settled-writes.ts`, find: 'claim < sequence', replacement: 'false' }],
    foundBy: scenario('small-records', 'lateReplicaKeepsCausalOrder'),
  },
  'delivered-before-acknowledgement': {
    rule: 'a write is delivered only once its replicas have acknowledged it',
    edits: [
      {
        file: `${NODE}/replication/sender.ts`,
        find: 'follower.isWhole && follower.claim >= follower.wantedTo',
        replacement: 'true',
      },
    ],
    foundBy: scenario('small-records', 'lateReplicaKeepsCausalOrder'),
  },
  'older-disk-has-settled-writes': {
    rule: 'only a store whose disk is confirmed serves a session that depends on settled writes',
    edits: [
      {
        file: `${NODE}/wiring/context.ts`,
        find: 'status.mayVote && hasOutsideWitness({ peers, placement, self })',
        replacement: 'bootstrap.isBootstrapped()',
      },
    ],
    foundBy: scenario('small-records', 'olderDiskKeepsCausalOrder'),
  },
  'deferred-claim-is-announced': {
    rule: 'a store announces only durable claims',
    edits: [
      {
        file: `${NODE}/store/freshness/applied-sequences.ts`,
        find: 'claims.set(origin, applied)',
        replacement: 'claims.set(origin, this.appliedSequenceOf(origin))',
      },
    ],
    foundBy: scenario('deferred-claims', 'loneWriteSyncsOnlyItsReplicas'),
  },
  'read-waits-for-deferred-claim': {
    rule: 'requests rely on deferred claims',
    edits: [
      {
        file: `${NODE}/store/freshness/applied-sequences.ts`,
        find: 'this.#dependencies.deferredClaims.positionOf(store)',
        replacement: 'this.#store.positions.get(store)',
      },
    ],
    foundBy: scenario('deferred-claims', 'readsDoNotWaitForDeferredClaim'),
  },
  'claim-about-absent-store-stays-deferred': {
    rule: 'the claim about a store is saved when that store goes away',
    edits: [{ file: `${NODE}/replication/receiver.ts`, find: 'this.#deferral.onDown(peer);', replacement: '' }],
    foundBy: scenario('deferred-claims', 'olderDiskIsNoticedByStoreWithoutTheKey'),
  },
};
