import { BACKUP_MUTATIONS, RESTORE_MUTATIONS } from './backup-mutations.ts';
import { COMPANY_MUTATIONS } from './company/mutations.ts';
import { COUNTER_MUTATIONS } from './counter-mutations.ts';
import { LAW_MUTATIONS } from './laws/mutations.ts';
import { LAYOUT_MUTATIONS } from './layout-mutations.ts';
import { LEASE_MUTATIONS } from './lease-mutations.ts';
import type { Mutation } from './mutation.ts';
import { REGISTER_MUTATIONS } from './register-mutations.ts';
import { SHARING_MUTATIONS } from './sharing-mutations.ts';
import { STEP_MUTATIONS } from './steps/mutations.ts';
import { TRANSACTION_MUTATIONS } from './transactions/mutations.ts';
import { STAGED_MUTATIONS } from './transactions/staged-mutations.ts';
import { WATCH_MUTATIONS } from './watch/mutations.ts';

const NODE = 'packages/server/src/node';
const REGISTERS = `${NODE}/registers`;
const SIMULATED = 'test/simulation';

export const MUTATIONS: Readonly<Record<string, Mutation>> = {
  ...BACKUP_MUTATIONS,
  ...RESTORE_MUTATIONS,
  ...SHARING_MUTATIONS,
  ...COMPANY_MUTATIONS,
  ...LAW_MUTATIONS,
  ...WATCH_MUTATIONS,
  ...TRANSACTION_MUTATIONS,
  ...STAGED_MUTATIONS,
  ...STEP_MUTATIONS,
  ...COUNTER_MUTATIONS,
  ...LEASE_MUTATIONS,
  ...LAYOUT_MUTATIONS,
  ...REGISTER_MUTATIONS,
  'acknowledge-before-sync': {
    rule: 'a store acknowledges only what is durable',
    edits: [
      {
        file: `${SIMULATED}/simulated-store.ts`,
        find: 'await this.#pause(() =>',
        replacement: 'void this.#pause(() =>',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'ship-before-durable': {
    rule: 'a store shows only what is durable',
    edits: [
      {
        file: `${SIMULATED}/simulated-store.ts`,
        find: 'await this.#pause(() =>',
        replacement: `this.#visible.apply(changes);
    await this.#pause(() =>`,
      },
    ],
    seedsMax: 60,
    knownSeed: 5,
  },
  'turns-overlap': {
    rule: 'one transaction at a time changes a shared store',
    edits: [
      {
        file: `${SIMULATED}/simulated-cluster.ts`,
        find: 'new SimulatedServer(clock)',
        replacement: 'new SimulatedServer(clock, { turnsOverlap: true })',
      },
    ],
    seedsMax: 20,
    knownSeed: 6,
    // Nodes share a store in every fourth seed.
    step: 2,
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
    seedsMax: 200,
    knownSeed: 14,
    // A shared store has a cache in every eighth seed, from 6 on.
    step: 2,
  },
  'applied-moves-with-cursor': {
    rule: 'a claim moves only with the end of a complete view',
    edits: [
      {
        file: `${NODE}/replication/merge-changes.ts`,
        find: 'positionAfter(position, batch)',
        replacement: 'positionAfter(position, { ...batch, isWhole: true })',
      },
    ],
    seedsMax: 60,
    knownSeed: 4,
  },
  'stream-filtered-by-cursor': {
    rule: "a stream sends what is above the follower's claim, not above its cursor",
    edits: [
      {
        file: `${NODE}/replication/sender.ts`,
        find: 'const { claim } = follower;',
        replacement: 'const claim = follower.sentTo;',
      },
    ],
    seedsMax: 60,
    knownSeed: 1,
  },
  'gap-is-merged': {
    rule: 'a batch is merged only where it continues what was merged before',
    edits: [
      {
        file: `${NODE}/replication/merge-changes.ts`,
        find: 'if (from <= mergedTo && joinsOn(position, batch)) {',
        replacement: 'if (from <= upTo) {',
      },
    ],
    seedsMax: 20,
    knownSeed: 3,
  },
  'cursor-before-records': {
    rule: 'a position is stored together with the records before it',
    edits: [
      {
        file: `${NODE}/store/local-store.ts`,
        find: 'return this.#store.update(keys, noting).then((result) => {',
        replacement: `const moved = this.#store.update(keys, (view) => ({ ...noting(view), writes: [] }));
    return moved.then(() => this.#store.update(keys, noting)).then((result) => {`,
      },
    ],
    seedsMax: 60,
    knownSeed: 1,
  },
  'merge-by-clock': {
    rule: 'a merge keeps all concurrent values, whatever their times',
    edits: [
      {
        file: `${NODE}/store/merge-rows.ts`,
        find: 'const { record } = outcome;',
        replacement: 'const record = { ...outcome.record, siblings: outcome.record.siblings.slice(0, 1) };',
      },
      {
        file: `${NODE}/store/merge-rows.ts`,
        find: 'outcome.isIncoming ? row.bytes : encodeRecord(record)',
        replacement: 'encodeRecord(record)',
      },
    ],
    seedsMax: 20,
    knownSeed: 4,
  },
  'digest-without-records': {
    rule: 'a digest covers the records, not only their keys',
    edits: [
      {
        file: 'packages/core/src/repair/row-digest.ts',
        find: 'both.setBigUint64(8, hashes.bytes(agreed));',
        replacement: '',
      },
    ],
    seedsMax: 700,
    knownSeed: 28,
    // Disks are lost most of all in these.
    step: 7,
  },
  'change-not-counted': {
    rule: 'a digest is counted again after each change of its records',
    edits: [
      {
        file: `${NODE}/node.ts`,
        find: 'context.storeChunks.onChange(rows.map(({ key }) => key));',
        replacement: '',
      },
    ],
    seedsMax: 28,
    knownSeed: 7,
    // In these, the last write of a store reaches only one other (`checkLastWrite`).
    step: 7,
  },
  'session-not-covered': {
    rule: 'a replica serves a session only where it has all that the session has seen',
    edits: [
      {
        file: `${NODE}/store/coverage.ts`,
        find: 'replicas.some((replica) => replica.store === name)',
        replacement: 'name === storeNameOf(this.#store.id)',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'quorum-of-one': {
    rule: 'a quorum is a majority of all replicas',
    edits: [
      {
        file: `${REGISTERS}/proposing/replica-set.ts`,
        find: 'this.quorum = quorum;',
        replacement: 'this.quorum = { required: 1 };',
      },
      {
        file: `${NODE}/eventual/replicate-write.ts`,
        find: '    input.quorum,',
        replacement: '    { required: 1 },',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'blind-write-without-context': {
    rule: 'a write without a context replaces what its replica holds',
    edits: [
      {
        file: `${NODE}/store/next-record.ts`,
        find: 'writer.overwrite(context,',
        replacement: 'writer.overwrite(context ?? { vector: EMPTY_VECTOR },',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'write-has-seen-siblings': {
    rule: 'a writer has not seen the concurrent values beside its own',
    edits: [
      {
        file: `${NODE}/store/next-record.ts`,
        find: 'contextAfter(record, context, { store, sequence }),',
        replacement: 'record,',
      },
    ],
    seedsMax: 60,
    knownSeed: 3,
  },
  'unbounded-window': {
    rule: 'what is sent ahead to a slow follower is bounded',
    edits: [
      {
        file: `${NODE}/replication/sender.ts`,
        find: 'follower.inFlightBytes < this.#parts.limits.windowBytes',
        replacement: 'follower.inFlightBytes < Number.POSITIVE_INFINITY',
      },
    ],
    seedsMax: 60,
    knownSeed: 1,
  },
  'expired-stays-visible': {
    rule: 'a value is hidden as soon as it expires',
    edits: [
      {
        file: `${NODE}/requests/seen-values.ts`,
        find: 'canExpire ? clusterClock.wallMs()',
        replacement: 'canExpire ? clusterClock.wallMs() - 60_000',
      },
    ],
    seedsMax: 20,
    knownSeed: 4,
  },
  'expires-by-own-clock': {
    rule: 'values expire by the median of all clocks',
    edits: [
      {
        file: `${NODE}/cluster/cluster-clock.ts`,
        find: 'return this.#rightTimeMs(this.#clock.wallMs());',
        replacement: 'return Math.floor(this.#clock.wallMs());',
      },
    ],
    seedsMax: 20,
    knownSeed: 4,
  },
  'delete-overlooks-expired': {
    rule: 'a delete removes an expired value too',
    edits: [
      {
        file: `${NODE}/store/next-record.ts`,
        find: 'deletesUnseen || holdsValue(current)',
        replacement: 'deletesUnseen || hadValue',
      },
    ],
    seedsMax: 20,
    knownSeed: 4,
  },
  'call-carried-out-twice': {
    rule: 'a call that arrives twice is carried out once',
    edits: [
      {
        file: `${NODE}/cluster/calls.ts`,
        find: 'if (ids.has(id)) return true;',
        replacement: 'if (ids.has(id)) return false;',
      },
    ],
    seedsMax: 100,
    knownSeed: 5,
  },
  'skip-write-back': {
    rule: 'a strong read writes its result back unless all replicas that answered have it',
    edits: [
      {
        file: `${NODE}/eventual/quorum-reads.ts`,
        find: 'staleReplicas(read).length === 0',
        replacement: 'staleReplicas(read).length < read.replies.size',
      },
    ],
    seedsMax: 400,
    knownSeed: 47,
  },
  'dropped-not-replicated': {
    rule: 'a dropped namespace is replicated until it is removed',
    edits: [
      {
        file: `${NODE}/store/known-definitions.ts`,
        find: 'this.#byId.set(namespace.id, namespace);',
        replacement:
          "this.#byId.set(namespace.id, namespace.id === this.#byName.get(name)?.id ? namespace : 'dropped');",
      },
    ],
    // Namespaces are dropped and restored in two seeds of ten.
    seedsMax: 60,
    knownSeed: 46,
  },
  'removed-by-age': {
    rule: 'a deleted record is removed only once all replicas have seen it',
    edits: [
      {
        file: `${NODE}/removal/dead-rows.ts`,
        find: 'if (waitsFor.length === 0)',
        replacement: 'if (waitsFor.length < 9)',
      },
    ],
    seedsMax: 200,
    knownSeed: 1,
  },
  'removed-without-promise': {
    rule: 'an expired record is removed only once all replicas have promised not to prolong it',
    edits: [{ file: `${NODE}/removal/dead-rows.ts`, find: 'report.pastMs >= endMs', replacement: 'endMs >= 0' }],
    // Splits are long in 1, 9, 17 and so on.
    firstSeed: 2,
    step: 8,
    seedsMax: 200,
    knownSeed: 9,
  },
  'ballot-of-removed-register': {
    rule: 'a proposer does not use the ballot that it had for a register before its removal',
    edits: [
      {
        file: `${REGISTERS}/registers.ts`,
        find: 'entry.ballot.round > floor.round',
        replacement: 'entry.ballot.round > 0',
      },
    ],
    // Keys are used again after their removal in 2, 7, 12 and so on.
    firstSeed: 3,
    step: 5,
    seedsMax: 60,
    knownSeed: 2,
  },
  'removed-once-delete-is-seen': {
    rule: 'a deleted record is removed only once all replicas have seen all that it had seen',
    edits: [
      {
        file: `${NODE}/removal/dead-rows.ts`,
        find: 'descends(report.claims, vector)',
        replacement: '[...vector].some(([id, sequence]) => (report.claims.get(id) ?? 0) >= sequence)',
      },
      {
        file: `${NODE}/removal/removal.ts`,
        find: ' && descends(applied, vector)',
        replacement: ' && applied !== undefined',
      },
    ],
    seedsMax: 200,
    knownSeed: 16,
  },
  'write-has-not-seen-removed': {
    rule: 'a write to a key without a record has seen what was removed there',
    edits: [
      {
        file: `${NODE}/store/local-store.ts`,
        find: 'held ?? recordBefore(this.removedNotes.of(view, namespaceIdOf(key))?.seen)',
        replacement: 'held ?? recordBefore(undefined)',
      },
    ],
    seedsMax: 200,
    knownSeed: 24,
  },
  'absence-is-no-deletion': {
    rule: 'a store that was away removes what the others have removed',
    edits: [
      {
        file: 'packages/core/src/replication/removal.ts',
        find: 'if (descends(claims, record.vector)) return undefined;',
        replacement: 'if (record.vector.size > 0) return record;',
      },
    ],
    seedsMax: 400,
    knownSeed: 19,
    // Stores are retired in these.
    step: 19,
  },
  'retired-store-is-not-filled': {
    rule: 'a store that was retired is filled again',
    edits: [
      {
        file: `${NODE}/store/identity.ts`,
        find: "const reason = 'it was retired while it was away';",
        replacement: 'const reason = undefined;',
      },
    ],
    seedsMax: 760,
    knownSeed: 627,
    // Stores are retired in these.
    step: 19,
  },
};

/** The seeds that may find a mutation: first the one that is known to. */
export function* seedsOf({ firstSeed = 1, seedsMax, knownSeed, step = 1 }: Mutation): Generator<number> {
  yield knownSeed;
  for (let seed = firstSeed - 1 + step; seed <= seedsMax; seed += step) yield seed;
}
