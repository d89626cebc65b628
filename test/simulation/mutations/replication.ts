import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in storing, replicating and removing the records of eventual namespaces. */
export const REPLICATION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'acknowledge-before-sync': {
    rule: 'a store acknowledges only what is durable',
    edits: [
      {
        file: 'test/simulation/ports/simulated-store.ts',
        find: 'await this.#pause(() =>',
        replacement: 'void this.#pause(() =>',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'ship-before-durable': {
    rule: 'a store shows only what is durable',
    edits: [
      {
        file: 'test/simulation/ports/simulated-store.ts',
        find: 'await this.#pause(() =>',
        replacement: 'this.#visible.apply(changes);\n    await this.#pause(() =>',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'turns-overlap': {
    rule: 'one transaction at a time changes a shared store',
    edits: [
      {
        file: 'test/simulation/cluster/simulated-cluster.ts',
        find: 'new SimulatedServer(clock)',
        replacement: 'new SimulatedServer(clock, { turnsOverlap: true })',
      },
    ],
    foundBy: seeds('eventual+shared-store+usual-faults+plain'),
  },
  'cache-is-trusted': {
    rule: 'a cached record is not used once its key was changed',
    edits: [
      {
        file: 'packages/server/src/adapters/cache/cached-store.ts',
        find: '!this.#changed.isCurrent(id, key, entry) ||',
        replacement: '',
      },
    ],
    foundBy: scenario('cache', 'cacheFailsOverToReplacedValue'),
  },
  'applied-moves-with-cursor': {
    rule: 'a claim moves only with the end of a complete view',
    edits: [
      {
        file: 'packages/server/src/node/replication/merge-changes.ts',
        find: 'positionAfter(position, batch)',
        replacement: 'positionAfter(position, { ...batch, isWhole: true })',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'stream-filtered-by-cursor': {
    rule: "a stream sends what is above the follower's claim, not above its cursor",
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'const { claim } = follower;',
        replacement: 'const claim = follower.sentTo;',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'gap-is-merged': {
    rule: 'a batch is merged only where it continues what was merged before',
    edits: [
      {
        file: 'packages/server/src/node/replication/merge-changes.ts',
        find: 'if (from <= mergedTo && isContiguous(position, batch)) {',
        replacement: 'if (from <= upTo) {',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'cursor-before-records': {
    rule: 'a position is stored together with the records before it',
    edits: [
      {
        file: 'packages/server/src/node/store/local-store.ts',
        find: 'return this.#store.update(keys, trackedDecide).then((result) => {',
        replacement:
          'const moved = this.#store.update(keys, (view) => ({ ...trackedDecide(view), writes: [] }));\n    return moved.then(() => this.#store.update(keys, trackedDecide)).then((result) => {',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'merge-by-clock': {
    rule: 'a merge keeps all concurrent values, whatever their times',
    edits: [
      {
        file: 'packages/server/src/node/store/rows/merge-rows.ts',
        find: 'const { record } = outcome;',
        replacement: 'const record = { ...outcome.record, siblings: outcome.record.siblings.slice(0, 1) };',
      },
      {
        file: 'packages/server/src/node/store/rows/merge-rows.ts',
        find: 'outcome.equalsIncoming ? row.bytes : encodeRecord(record)',
        replacement: 'encodeRecord(record)',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'digest-without-records': {
    rule: 'a digest covers the records, not only their keys',
    edits: [
      {
        file: 'packages/core/src/replication/digests/row-digest.ts',
        find: 'both.setBigUint64(8, hashes.bytes(agreed));',
        replacement: '',
      },
    ],
    foundBy: scenario('replication', 'comparisonFindsOlderValueOfSameKey'),
  },
  'change-not-counted': {
    rule: 'a digest follows each change of its records',
    edits: [
      {
        file: 'packages/server/src/node/node.ts',
        find: 'context.storeChunks.start();',
        replacement: '',
      },
    ],
    foundBy: seeds('eventual+lost-disks+plain'),
  },
  'session-not-covered': {
    rule: 'a replica serves a session only where it has all that the session has seen',
    edits: [
      {
        file: 'packages/server/src/node/store/freshness/applied-sequences.ts',
        find: 'replicas.some((replica) => replica.store === name)',
        replacement: 'name === storeNameOf(this.#store.id)',
      },
    ],
    foundBy: seeds('sessions+usual-faults+plain'),
  },
  'quorum-of-one': {
    rule: 'a quorum is a majority of all replicas',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/replica-set.ts',
        find: 'this.quorum = quorum;',
        replacement: 'this.quorum = { required: 1 };',
      },
      {
        file: 'packages/server/src/node/eventual/replicate-write.ts',
        find: '    input.quorum,',
        replacement: '    { required: 1 },',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'blind-write-without-context': {
    rule: 'a write without a context replaces what its replica holds',
    edits: [
      {
        file: 'packages/server/src/node/store/writes/next-record.ts',
        find: 'writer.overwrite(context,',
        replacement: 'writer.overwrite(context ?? { vector: EMPTY_VECTOR },',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'write-has-seen-siblings': {
    rule: 'a writer has not seen the concurrent values beside its own',
    edits: [
      {
        file: 'packages/server/src/node/store/writes/next-record.ts',
        find: 'contextAfterWrite(record, context, { store, sequence }),',
        replacement: 'record,',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'unbounded-window': {
    rule: 'what is sent ahead to a slow follower is bounded',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'inFlightBytes < windowBytes ||',
        replacement: 'true ||',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'expired-stays-visible': {
    rule: 'a value is hidden as soon as it expires',
    edits: [
      {
        file: 'packages/server/src/node/kv/seen-values.ts',
        find: 'canExpire ? clusterClock.wallMs()',
        replacement: 'canExpire ? clusterClock.wallMs() - 60_000',
      },
    ],
    foundBy: seeds('expiry+calm+plain'),
  },
  'expires-by-own-clock': {
    rule: 'values expire by the median of all clocks',
    edits: [
      {
        file: 'packages/server/src/node/cluster/cluster-clock.ts',
        find: 'return this.#correctedTimeMs(this.#clock.wallMs());',
        replacement: 'return Math.floor(this.#clock.wallMs());',
      },
    ],
    foundBy: seeds('expiry+calm+plain'),
  },
  'delete-overlooks-expired': {
    rule: 'a delete removes an expired value too',
    edits: [
      {
        file: 'packages/server/src/node/store/writes/next-record.ts',
        find: 'deletesUnseen || holdsValue(baseRecord)',
        replacement: 'deletesUnseen || hadValue',
      },
    ],
    foundBy: seeds('expiry+calm+plain'),
  },
  'call-carried-out-twice': {
    rule: 'a call that arrives twice is carried out once',
    edits: [
      {
        file: 'packages/server/src/node/cluster/calls.ts',
        find: 'if (this.#hasStarted(from, id)) return;',
        replacement: '',
      },
    ],
    foundBy: seeds('eventual+two-stores+bad-network+plain'),
  },
  'skip-write-back': {
    rule: 'a strong read writes its result back unless all replicas that replied have it',
    edits: [
      {
        file: 'packages/server/src/node/eventual/quorum-reads.ts',
        find: 'staleReplicas(read).length === 0',
        replacement: 'staleReplicas(read).length < read.replies.size',
      },
    ],
    foundBy: scenario('quorums', 'readerCrashesAfterStrongRead'),
  },
  'dropped-not-replicated': {
    rule: 'a dropped namespace is replicated until it is removed',
    edits: [
      {
        file: 'packages/server/src/node/store/catalog/known-definitions.ts',
        find: 'this.#byId.set(namespace.id, namespace);',
        replacement:
          "this.#byId.set(namespace.id, namespace.id === this.#byName.get(name)?.id ? namespace : 'dropped');",
      },
    ],
    foundBy: scenario('replication', 'replicaCatchesUpWhileNamespaceIsDropped'),
  },
  'removed-by-age': {
    rule: 'a deleted record is removed only once all replicas have seen it',
    edits: [
      {
        file: 'packages/server/src/node/gc/dead-rows.ts',
        find: 'if (blockingStores.length === 0)',
        replacement: 'if (blockingStores.length < 9)',
      },
    ],
    foundBy: seeds('expiry+usual-faults+plain'),
  },
  'removed-without-promise': {
    rule: 'an expired record is removed only once all replicas have promised not to prolong it',
    edits: [
      {
        file: 'packages/core/src/replication/gc.ts',
        find: 'report.pastMs >= endMs',
        replacement: 'endMs >= 0',
      },
    ],
    foundBy: seeds('expiry+long-splits+plain'),
  },
  'ballot-of-removed-register': {
    rule: 'a proposer does not use the ballot that it had for a register before its removal',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposer.ts',
        find: 'entry.ballot.round > floor.round',
        replacement: 'entry.ballot.round > 0',
      },
    ],
    foundBy: seeds('registers+usual-faults+plain'),
  },
  'removed-once-delete-is-seen': {
    rule: 'a deleted record is removed only once all replicas have seen all that it had seen',
    edits: [
      {
        file: 'packages/core/src/replication/gc.ts',
        find: 'descends(report.claims, vector)',
        replacement: '[...vector].some(([id, sequence]) => (report.claims.get(id) ?? 0) >= sequence)',
      },
      {
        file: 'packages/server/src/node/gc/garbage-collector.ts',
        find: ' && descends(claims, vector)',
        replacement: ' && claims !== undefined',
      },
    ],
    foundBy: scenario('removal', 'recordDeletedWhileReplicaIsAway'),
  },
  'write-has-not-seen-removed': {
    rule: 'a write to a key without a record has seen what was removed there',
    edits: [
      {
        file: 'packages/server/src/node/store/local-store.ts',
        find: 'storedRecord ?? baseRecordForNewKey(this.removedSummaries.removedWritesForKey(view, key, this.#catalog))',
        replacement: 'storedRecord ?? baseRecordForNewKey(undefined)',
      },
    ],
    foundBy: scenario('removal', 'writeAfterRemovalMeetsTombstone'),
  },
  'absence-is-no-deletion': {
    rule: 'a store that was away removes what the others have removed',
    edits: [
      {
        file: 'packages/core/src/replication/gc.ts',
        find: 'if (descends(claims, record.vector)) return undefined;',
        replacement: 'if (record.vector.size > 0) return record;',
      },
    ],
    foundBy: seeds('expiry+retirements+plain'),
  },
  'retired-store-is-not-filled': {
    rule: 'a store that was retired is bootstrapped again',
    edits: [
      {
        file: 'packages/server/src/node/store/identity/identity.ts',
        find: "const reason = 'it was retired while it was away';",
        replacement: 'const reason = undefined;',
      },
    ],
    foundBy: scenario('retirement', 'retiredStoreRejoinsWithDeletedRegister'),
  },
};
