import type { Mutation } from './mutation.ts';

const PAXOS = 'packages/core/src/coordination/paxos';
const NODE = 'packages/server/src/node';
const LEASES = `${NODE}/registers/leases`;

type Replacement = readonly [file: string, find: string, replacement: string];

/** Random faults find the bug. */
function of(rule: string, knownSeed: number, ...replacements: readonly Replacement[]): Mutation {
  const edits = replacements.map(([file, find, replacement]) => ({ file, find, replacement }));
  return { rule, edits, module: 'test/simulation/leases.ts', seedsMax: 40, knownSeed };
}

/** A scripted scene finds it. */
function ofScene(...mutation: Parameters<typeof of>): Mutation {
  return { ...of(...mutation), module: 'test/simulation/lease-scenes.ts', seedsMax: 120 };
}

export const LEASE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'writer-ignores-readers': of('an acceptance counts once its readers have accepted too', 1, [
    `${PAXOS}/proposal-rounds.ts`,
    ' && isFenced(reply, proposal.ballot, accepts)',
    '',
  ]),
  'reader-ignores-readers': of('a majority proves nothing to a read before the readers have accepted', 1, [
    `${PAXOS}/register-read.ts`,
    'isFenced(reply, ballot, replies)',
    'true',
  ]),
  'settle-ignores-readers': of('a read that settles waits for the readers', 1, [
    `${PAXOS}/reading.ts`,
    ' && isFenced(reply, proposal.ballot, accepts, queries)',
    '',
  ]),
  'refusal-informs': ofScene('a reader that refuses has not accepted', 1, [
    `${PAXOS}/readers.ts`,
    "reply?.kind !== 'promised') return false;",
    "reply?.kind !== 'promised') return reply?.kind === 'refused';",
  ]),
  'higher-acceptance-confirms': ofScene('a replica that has accepted something above the answer confirms nothing', 7, [
    `${PAXOS}/readers.ts`,
    'return !reply.accepted || (answer',
    'return true || (answer',
  ]),
  'open-value-shown': of('a value that is only accepted is not shown', 1, [
    `${LEASES}/leased-reads.ts`,
    'if (accepted !== committed) return false;',
    '',
  ]),
  'open-value-hidden': of(
    'a value that is only accepted may be chosen',
    1,
    [`${LEASES}/leased-reads.ts`, 'if (accepted !== committed) return false;', ''],
    [`${LEASES}/leased-reads.ts`, 'row.accepted?.value', 'row.committed?.value'],
  ),
  'own-row-behind': ofScene('the row of the reader has what was confirmed', 2, [
    `${LEASES}/leased-reads.ts`,
    'if (ballot && compareBallots(accepted.ballot, ballot) < 0) return false;',
    '',
  ]),
  'leases-noted-late': ofScene('only leases from before a read confirm it', 5, [
    `${LEASES}/leased-reads.ts`,
    '    if (answer.found && this.#areEnough(key, leases)) void this.#confirm(key, answer.found, leases, requestId);',
    '    if (answer.found) void this.#confirm(key, answer.found, this.#held.in(namespaceIdOf(key)), requestId);',
  ]),
  'any-grant-counts': ofScene('a new lease does not stand for the one that has confirmed', 2, [
    `${LEASES}/leased-reads.ts`,
    'leases.includes(lease)',
    'leases.some(({ grantor }) => grantor === lease.grantor)',
  ]),
  'counted-from-answer': ofScene('a reader counts from when it has asked', 4, [
    `${LEASES}/held-leases.ts`,
    'askedAtMs + LEASE_HELD_MS',
    'clock.monotonicMs() + LEASE_HELD_MS',
  ]),
  'no-margin': ofScene('a grantor keeps its word for longer than the reader counts on it', 3, [
    `${NODE}/limits.ts`,
    'LEASE_KEPT_MS = 2_500',
    'LEASE_KEPT_MS = 2_000',
  ]),
  'grant-numbers-repeat': ofScene('the number of a lease is never used again', 2, [
    `${LEASES}/grants.ts`,
    'this.#random.id(16)',
    "'1'",
  ]),
  'grant-number-kept': ofScene(
    'a lease that has lapsed is not renewed',
    2,
    [`${LEASES}/grants.ts`, 'if (!grant || grant.untilMs <= this.#nowMs) return', 'if (!grant) return'],
    [`${LEASES}/grants.ts`, '<= this.#nowMs) grants.delete(reader);', '<= 0) grants.delete(reader);'],
  ),
  'grants-forgotten': ofScene('a store keeps its word over a restart', 8, [
    `${LEASES}/grants.ts`,
    'of this.#note.pairs())',
    'of [])',
  ]),
  'ended-lease-renewed': of('a lease that a proposer waits for is not renewed', 1, [
    `${LEASES}/grants.ts`,
    'grant.isEnding = true;',
    '',
  ]),
  'lease-over-at-once': ofScene('a lease is over only when it has run out', 3, [
    `${LEASES}/grants.ts`,
    '      await this.#untilOver(grant);\n    }\n    return',
    '    }\n    return',
  ]),
  'readers-before-commit': ofScene(
    'readers are named once the acceptance can be read',
    6,
    [
      `${NODE}/registers/durable-acceptor.ts`,
      '    const changed = new Set<RecordKey>();',
      '    const changed = new Set<RecordKey>();\n    const early = keys.map(this.#readersOf);',
    ],
    [`${NODE}/registers/durable-acceptor.ts`, 'this.#readersOf(keys[at] as RecordKey)', 'early[at]'],
  ),
  'replaced-at-once': ofScene('a new disk is filled only when the leases from before are over', 22, [
    `${LEASES}/grants.ts`,
    'for (const grant of this.#all()) await this.#untilOver(grant);',
    '',
  ]),
  'new-disk-at-once': ofScene('a new disk gets nothing from a store that has not noted its id', 22, [
    `${NODE}/replication/sender.ts`,
    'this.#parts.learn(follower.storeId).then(',
    'Promise.race([this.#parts.learn(follower.storeId), undefined]).then(',
  ]),
  'shared-lease-over-at-once': ofScene('a lease of a shared store is over only when it has run out', 63, [
    `${LEASES}/shared-grants.ts`,
    'if (lease) await this.#sleep(',
    'if (lease) void this.#sleep(',
  ]),
  'shared-ended-lease-renewed': ofScene('a shared store renews no lease that a proposer waits for', 72, [
    `${LEASES}/shared-grants.ts`,
    '{ ...one, isEnding: true }',
    'one',
  ]),
  'shared-replaced-at-once': ofScene('a shared store fills a new disk only when the leases from before are over', 71, [
    `${LEASES}/shared-grants.ts`,
    'await this.#sleep(this.#leftAfterMs(id));',
    '',
  ]),
  'lost-grants-count': ofScene(
    'what a lost disk has granted counts no more',
    9,
    [`${NODE}/connect/registers.ts`, 'if (write) heldLeases.drop();', ''],
    [`${LEASES}/held-leases.ts`, 'if (view !== this.#term?.view) this.drop();', ''],
  ),
};
