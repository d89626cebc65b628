import type { Mutation } from '../mutation.ts';
import { TRANSACTION_SEEDS } from './seeds.ts';

const COORDINATOR = 'packages/server/src/node/transactions/coordinator.ts';
const SNAPSHOTS = 'packages/server/src/node/transactions/snapshots.ts';
const ERRANDS = 'packages/server/src/node/registers/intents/errands.ts';
const READS = 'packages/server/src/node/registers/intents/traced-reads.ts';
const PAXOS = 'packages/core/src/coordination/paxos';
const CORE = 'packages/core/src/coordination/transactions';

function bug(
  rule: string,
  known: number,
  ...edits: readonly (readonly [file: string, find: string, replacement: string])[]
): Mutation {
  return {
    rule,
    edits: edits.map(([file, find, replacement]) => ({ file, find, replacement })),
    firstSeed: TRANSACTION_SEEDS + 1,
    seedsMax: TRANSACTION_SEEDS + 300,
    knownSeed: TRANSACTION_SEEDS + known,
  };
}

/** A bug that only one of the scenes shows. */
function inScene(...[rule, scene, ...edits]: Parameters<typeof bug>): Mutation {
  const module = 'test/simulation/transactions/scenes.ts';
  return { ...bug(rule, 0, ...edits), module, firstSeed: scene, seedsMax: scene, knownSeed: scene };
}

/** Bugs in transactions. The numbers are those of the rules in docs/internals/transactions.md. */
export const TRANSACTION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'no-intent-on-read-keys': bug('2: keys that are only read get intents too', 8, [
    COORDINATOR,
    'return errands.propose(one,',
    'return (written.size > 0 && !next) || errands.propose(one,',
  ]),
  'first-intent-commits': bug('2: an attempt is committed only once all its intents are chosen', 2, [
    COORDINATOR,
    '!areChosen.includes(false) ||',
    'areChosen[0] ||',
  ]),
  'write-passes-intent': bug('3: no change passes an intent', 10, [
    `${PAXOS}/proposal-rounds.ts`,
    'if (intent && changes.length > 0)',
    'if (false)',
  ]),
  'no-fence': bug('4: a key without a trace is fenced before its attempt is dropped', 18, [
    ERRANDS,
    'if (read.ballot && compareBallots(read.ballot, ballot) >= 0) return',
    'return',
  ]),
  'accepted-counts-as-chosen': bug('4: only a chosen intent counts', 2, [
    ERRANDS,
    'const read = await this.#chosen(',
    "const bytes = await this.#context.localStore.readBytes(call.key);\n const here = bytes && (await import('@meridian/core/wire/register-codec')).decodeRegister(bytes).accepted;\n if (here?.value?.traces?.intent && compareBallots(here.ballot, ballot) >= 0) return here.value;\n const read = await this.#chosen(",
  ]),
  'no-note': bug('5: a resolved intent leaves a note', 2, [
    `${CORE}/traces.ts`,
    'notes: [...notes, intent.attempt]',
    'notes',
  ]),
  'write-drops-notes': bug('5: a single write carries notes along', 2, [
    `${PAXOS}/change.ts`,
    'traces: current?.traces',
    'traces: undefined',
  ]),
  'read-ignores-intent': bug('6: a read asks whether an intent has committed', 2, [
    READS,
    'if (!first || !intent) return first;',
    'if (first !== undefined) return first;',
  ]),
  'read-shows-intent': bug('6: a read shows only an intent that has committed', 2, [
    READS,
    'if (isCommitted(fates.of(id))) return true;',
    'if (id) return true;',
  ]),
  'no-second-look': inScene('6: a read that finds no trace elsewhere reads its key again', 2, [
    READS,
    '? first : await this.stored(call)',
    '? first : first',
  ]),
  'one-collect': bug('7: a snapshot collects twice', 7, [SNAPSHOTS, 'if (values.every(isUnchanged))', 'if (values)']),
  'refusal-unconfirmed': bug('7: a refusal needs a snapshot', 7, [
    COORDINATOR,
    'const snapshot = await this.#parts.snapshots.take(keys, group);',
    'const snapshot = before;',
  ]),
  'refused-means-aborted': bug('8: a refused intent may still commit', 8, [
    COORDINATOR,
    'if (written.size === 0) return false;',
    'if (written) return false;',
  ]),
  'no-trace-means-aborted': inScene('8: an attempt without traces may be committed and forgotten', 1, [
    COORDINATOR,
    'if (witness === undefined) return false;',
    'if (!isSingle) return false;',
  ]),
  'no-receipt': bug('9: a transaction with a receipt is not applied again', 5, [
    `${CORE}/evaluate.ts`,
    'if (earlier) return earlier;',
    '',
  ]),
  'blank-forgets-floor': inScene('10: an intent on a key without a row stands above the floor', 3, [
    `${PAXOS}/reservation.ts`,
    'blank(versionBefore(null, floor))',
    'blank(0)',
  ]),
  'listing-ignores-intent': bug('a listing reads a key that has an intent', 2, [
    'packages/core/src/coordination/listing-proof.ts',
    'if (value?.traces?.intent?.next) return undefined;',
    '',
  ]),
};
