import type { Mutation } from './mutation.ts';

const PAXOS = 'packages/core/src/coordination/paxos';
const NODE = 'packages/server/src/node';
const REGISTERS = `${NODE}/registers`;

/** Bugs in the registers of strong namespaces. */
export const REGISTER_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'answer-before-sync': {
    rule: 'a replica stores a promise or an acceptance before it answers',
    edits: [
      {
        file: `${REGISTERS}/durable-acceptor.ts`,
        find: "if (question.kind === 'query' || changed.has(key))",
        replacement: "if (question.kind === 'query' || keys.includes(key))",
      },
      {
        file: `${REGISTERS}/durable-acceptor.ts`,
        find: 'return this.#decide(key, question);',
        replacement: `void this.#decide(key, question).catch(nothing);
    const { localStore, store } = this.#context;
    return Promise.resolve(localStore.readBytes(key)).then(
      (bytes) => this.#step({ record: () => bytes, note: (name) => store.note(name) }, key, 0, question).reply,
    );`,
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'promise-not-stored': {
    rule: 'a replica stores a promise before it answers',
    edits: [
      {
        file: `${REGISTERS}/durable-acceptor.ts`,
        find: 'if (changed) writes.push',
        replacement: "if (changed && question.kind === 'accept') writes.push",
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'ballot-check-skipped': {
    rule: 'a replica accepts nothing below the ballot that it has promised',
    edits: [
      {
        file: `${PAXOS}/acceptor.ts`,
        find: 'if (!isRepeat && compareBallots(ballot, state.promised) < 0) return unchanged(state, refusal(ballot, state));',
        replacement: '',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'ballot-kept-after-doubt': {
    rule: 'a proposer uses a cached ballot once',
    edits: [
      {
        file: `${REGISTERS}/registers.ts`,
        find: 'const entry = this.#cache.take(key);',
        replacement: `const entry = this.#cache.take(key);
    if (entry) this.#cache.put(key, entry);`,
      },
    ],
    seedsMax: 60,
    knownSeed: 9,
  },
  'ballot-reused': {
    rule: 'a proposer uses other ballots after a restart',
    edits: [
      {
        file: `${REGISTERS}/proposing/proposer-identity.ts`,
        find: 'random.id(LIFE_LENGTH)',
        replacement: "'the-same'",
      },
      {
        file: `${REGISTERS}/proposing/replica-set.ts`,
        find: 'this.#identity.rounds.above(aboveRound)',
        replacement: 'aboveRound + 1',
      },
    ],
    seedsMax: 60,
    knownSeed: 9,
  },
  'store-counted-twice': {
    rule: 'a quorum consists of distinct stores',
    edits: [
      {
        file: `${PAXOS}/tally.ts`,
        find: 'return withAnswer(tally, at, reply);',
        replacement: `const { answers, ...after } = withAnswer(tally, at, reply);
  return { ...after, answers: [...answers, reply] };`,
      },
      {
        file: `${REGISTERS}/proposing/rounds.ts`,
        find: 'return count >= this.#repliesNeeded',
        replacement: 'return 2 * count >= this.#repliesNeeded',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'unchosen-returned': {
    rule: 'a read returns only what a majority has accepted',
    edits: [
      {
        file: `${PAXOS}/register-read.ts`,
        find: 'let best: Proposal | undefined;',
        replacement: 'let best = highestAccepted(holdings);',
      },
    ],
    seedsMax: 20,
    knownSeed: 1,
  },
  'absence-unsettled': {
    rule: 'a register is absent only where a majority has accepted nothing',
    edits: [
      {
        file: `${PAXOS}/register-read.ts`,
        find: 'isQuorum(queries, hasNothing)',
        replacement: 'repliesOf(queries).some(hasNothing)',
      },
    ],
    seedsMax: 1_300,
    knownSeed: 312,
    // Replicas often miss writes of registers in these.
    step: 13,
  },
  'relaxed-read-of-accepted': {
    rule: 'a relaxed read returns only what is known to be chosen',
    edits: [{ file: `${REGISTERS}/relaxed-reads.ts`, find: 'return committed;', replacement: 'return accepted;' }],
    seedsMax: 20,
    knownSeed: 1,
  },
  'failed-condition-unsettled': {
    rule: 'a condition fails only because of a value that is chosen',
    edits: [
      {
        file: `${PAXOS}/proposal-rounds.ts`,
        find: 'decided.value === stored && isSettled',
        replacement: 'decided.value === stored && (isSettled || changes.length > 0)',
      },
    ],
    seedsMax: 60,
    knownSeed: 1,
  },
  'retry-applied-again': {
    rule: 'a change that is tried again is applied once',
    edits: [
      {
        file: `${PAXOS}/proposal-rounds.ts`,
        find: 'if (made) return { verdicts: made.verdicts.map(repeated), value };',
        replacement: '',
      },
      {
        file: `${PAXOS}/change.ts`,
        find: 'if (before && current) return { verdict: repeatedVerdict(before, current), value: current };',
        replacement: `if (before && current) {
    const { version, writer, timeMs, body, contentType, expiresAtMs, session } = current;
    const requests = current.requests.filter((applied) => applied !== before);
    current = { version, writer, timeMs, body, contentType, expiresAtMs, session, requests };
  }`,
      },
    ],
    seedsMax: 60,
    knownSeed: 1,
  },
  'doubt-told-as-failure': {
    rule: 'a change is reported as failed only where nothing can have happened',
    edits: [
      {
        file: `${REGISTERS}/proposing/operation-failure.ts`,
        find: 'if (isDoubtful) return',
        replacement: 'if (isDoubtful && isRead) return',
      },
    ],
    seedsMax: 60,
    knownSeed: 1,
  },
  'recovered-by-ballot-check': {
    rule: 'a store that was replaced takes over all that the lost one may have accepted',
    edits: [{ file: `${PAXOS}/merge-register.ts`, find: 'isFill ? recover : replay', replacement: 'replay' }],
    module: 'test/simulation/lost-disk-scene.ts',
    seedsMax: 5,
    knownSeed: 2,
  },
  'answers-before-filled': {
    rule: 'a store that is being filled answers no quorum',
    edits: [
      {
        file: `${REGISTERS}/durable-acceptor.ts`,
        find: 'if (!this.#context.filling.isFilled())',
        replacement: 'if (this.#context.localStore.failure)',
      },
    ],
    seedsMax: 200,
    knownSeed: 71,
  },
  'register-removed-by-majority': {
    rule: 'a deleted register is removed only once all replicas agree, not only a majority',
    edits: [
      {
        file: `${NODE}/removal/register-removal.ts`,
        find: 'tombstone.ballot === undefined || agreed.has(tombstone)',
        replacement: 'tombstone.ballot === undefined || agreed.size >= 0',
      },
    ],
    seedsMax: 1_950,
    knownSeed: 1_105,
    // Replicas often miss writes of registers in these.
    step: 13,
  },
  'floor-forgotten': {
    rule: 'a store promises for removed registers what it had promised for them',
    edits: [
      {
        file: `${NODE}/store/register-floors.ts`,
        find: 'round > before.round || version > before.version',
        replacement: 'round < 0',
      },
    ],
    seedsMax: 60,
    knownSeed: 2,
  },
  'missed-register-forgotten': {
    rule: 'a register that was not merged is read again',
    edits: [
      {
        file: `${PAXOS}/floor.ts`,
        find: 'return { ...state, missed: committed.ballot };',
        replacement: 'return undefined;',
      },
    ],
    seedsMax: 390,
    knownSeed: 26,
    // Replicas often miss writes of registers in these.
    step: 13,
  },
  'former-registers-stay': {
    rule: 'a store that was away removes registers that the others have removed',
    edits: [
      {
        file: `${NODE}/removal/removed-elsewhere.ts`,
        find: 'floorOfNamespace(store, id).round > 0',
        replacement: 'floorOfNamespace(store, id).round < 0',
      },
    ],
    seedsMax: 1_140,
    knownSeed: 209,
    // Stores are retired in these.
    step: 19,
  },
  'retired-register-read': {
    rule: 'no register is read from a retired store, because it may have been deleted since',
    edits: [
      {
        file: `${REGISTERS}/registers.ts`,
        find: 'isOfCatalog || !catalog.layout.isRetired(id)',
        replacement: 'isOfCatalog || id !== undefined',
      },
      {
        file: `${REGISTERS}/durable-acceptor.ts`,
        find: 'return layout.hasRetired &&',
        replacement: 'return !layout &&',
      },
    ],
    seedsMax: 76,
    knownSeed: 38,
    // In these, a retired store comes back after a delete (`checkReturnedStore`).
    step: 19,
  },
};
