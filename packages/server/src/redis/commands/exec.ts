// Runs the commands that a client has queued between `MULTI` and `EXEC`. Where possible they form one *atomic step*:
// their keys are read into in-memory *working copies*, each command changes the copies (`onCopies`), and the changes
// are committed together. A step may be retried.

import { type Coroutine, PauseBudget } from '@meridian/core/base/coroutine';
import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import { unwrapOutcome } from '../../node/service/outcome.ts';
import { NotAtomic } from '../../node/service/several-keys.ts';
import type { Client, WatchState } from '../client.ts';
import { runAtomicStep } from '../execution/atomic-batch.ts';
import { toPlainRun } from '../execution/command-run.ts';
import { ReplySizeTracker } from '../execution/gathering.ts';
import {
  type CommandWork,
  EXCLUSIVE,
  type PlainCommand,
  runConcurrently,
  runEachOnCopies,
  TOO_MANY_KEYS,
} from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import { hasCode, NULL_ARRAY, RedisError, type Reply } from '../protocol/replies.ts';

/** The commands between `MULTI` and `EXEC`. Each has been checked, and turned into *work*: its keys and its code. */
interface PlannedTransaction {
  readonly works: readonly CommandWork[];
  readonly watched: WatchState | undefined;
  readonly mayWrite: boolean;
}

/** Plans the work of `EXEC`: collects the watched keys and the keys of all queued commands. */
export function* planExec(client: Client, planned: PlannedTransaction): Coroutine<CommandWork> {
  const { works, watched } = planned;
  const allKeys = [...(watched?.versions.keys() ?? [])];
  const distinctKeys = new Set(allKeys);
  const pace = new PauseBudget();
  for (const { keys } of works)
    for (const key of keys === EXCLUSIVE ? [] : keys) {
      allKeys.push(key);
      if (distinctKeys.size <= STEP_KEYS_MAX) distinctKeys.add(key);
      if (pace.shouldPauseAfter(key.length)) yield;
    }
  // A command that cannot name its keys has `EXCLUSIVE` instead, and runs while no other command of its connection
  // does.
  const keys = works.some((work) => work.keys === EXCLUSIVE) ? EXCLUSIVE : allKeys;
  const mayPublish = works.some((work) => work.mayPublish);
  const run = (): Promise<Reply> => execute(client, planned, [...distinctKeys]);
  if (watched || !works.every(({ onCopies }) => onCopies)) return { keys, mayPublish, run };
  // With `onCopies`, the whole transaction can share an atomic step with other commands of the client's pipeline.
  const onCopies = (copies: WorkingCopies): Promise<Reply> => {
    const replySize = new ReplySizeTracker(client);
    return runEachOnCopies(client, works, copies, replySize).finally(() => replySize.release());
  };
  return {
    keys,
    mayPublish,
    run,
    onCopies,
    hasScript: works.some((work) => work.hasScript),
    readOnlyKeyspace: planned.mayWrite ? undefined : client.keyspace(),
  };
}

/**
 * Runs the queued commands as one atomic step. If that is impossible, the transaction is rejected. Only in an eventual
 * namespace, and without watched keys, may it run as a pipeline instead, if `runNonAtomic` permits that.
 */
async function execute(client: Client, planned: PlannedTransaction, keys: readonly string[]): Promise<Reply> {
  const { works, watched, mayWrite } = planned;
  const space = client.keyspace();
  // `unconfirmedWatchCount` counts the `WATCH` commands that have not succeeded.
  if (watched && (watched.unconfirmedWatchCount > 0 || watched.namespace !== space.name))
    throw new RedisError(
      'EXECABORT Transaction discarded, because WATCH has failed, or was for another database. Send WATCH again in the selected database, and repeat the transaction.',
    );
  const canBeAtomic = works.every(({ onCopies }) => onCopies);
  const runAsPipeline = () => runConcurrently(client, works);
  // Without WATCH, no atomic step is needed for a single command that is atomic or rejected anyway, or for
  // commands that name no keys and cannot run in a step.
  const isLoneCommand = works.length <= 1 && !works.some(mayWriteInParts);
  if (!watched && (isLoneCommand || (keys.length === 0 && !canBeAtomic)))
    return works.length > 1 && mayWrite
      ? space.runNonAtomic('multi', KEYLESS_COMMAND_ERROR, runAsPipeline)
      : runAsPipeline();
  let hasRead = false;
  // The replies stay in memory until the step is committed, so their size is accounted for. Each retry starts a new count.
  let replySize = new ReplySizeTracker(client);
  const onCopies = (copies: WorkingCopies): Reply | Promise<Reply> => {
    hasRead = true;
    replySize.release();
    replySize = new ReplySizeTracker(client);
    const hasChanged = [...(watched?.versions ?? [])].some(([key, version]) => copies.versionOf(key) !== version);
    // `EXEC` reports with a null reply that a watched key has changed.
    return hasChanged ? NULL_ARRAY : runEachOnCopies(client, works, copies, replySize);
  };
  try {
    if (!canBeAtomic) throw KEYLESS_COMMAND_ERROR;
    return await runAtomicStep(client, keys, onCopies, { isReadOnly: !mayWrite }).catch((thrown: unknown) => {
      const cannotRead = hasCode(thrown, 'FORBIDDEN', 'VALUE_TOO_LARGE') && !hasRead && !watched;
      return (cannotRead && commitWithoutReading(client, works)) || Promise.reject(thrown);
    });
  } catch (thrown) {
    // A step on working copies needs permission to read all its keys.
    const isImpossible =
      thrown instanceof NotAtomic || thrown === KEYLESS_COMMAND_ERROR || (hasCode(thrown, 'FORBIDDEN') && !hasRead);
    if (!isImpossible || watched || (await space.namespace()).mode === 'strong') throw thrown;
    for (const work of works) await rejectIfKeysSpanStores(client, work);
    return space.runNonAtomic(mayWrite ? 'multi' : 'read', thrown, runAsPipeline);
  } finally {
    replySize.release();
  }
}

/** Outside a transaction, a `DEL` of several keys may delete them one by one, and so may a script. */
function mayWriteInParts({ perKey, hasScript, readOnlyKeyspace }: CommandWork): boolean {
  return perKey?.verb === 'delete' || (hasScript === true && !readOnlyKeyspace);
}

/**
 * Commits a transaction of plain `SET`s, `MSET`s and `DEL`s whose client may not read, or whose old values are too large
 * to read. `undefined` for any other transaction, and for one that names a deleted key twice.
 */
function commitWithoutReading(client: Client, works: readonly CommandWork[]): Reply | Promise<Reply> | undefined {
  if (!works.every((work) => (work.plain || work.perKey) && !work.readOnlyKeyspace)) return undefined;
  if (works.reduce((sum, { perKey }) => sum + (perKey?.keys.length ?? 1), 0) > STEP_KEYS_MAX) throw TOO_MANY_KEYS;
  const parts = works.flatMap((work) => work.perKey?.keys.map(work.perKey.workOf) ?? [work]);
  const run = toPlainRun(parts);
  if (!run) return undefined;
  return client.keyspace().commit(run.operations, (outcomes) => {
    const replies = run.operationIndexByCommand.map((index, at) =>
      ((parts[at] as CommandWork).plain as PlainCommand).replyTo(unwrapOutcome(outcomes[index])),
    );
    return works.map(({ perKey }) =>
      perKey ? perKey.combine(replies.splice(0, perKey.keys.length)) : (replies.shift() as Reply),
    );
  });
}

/**
 * Throws if a command needs all its keys on one store, but they are on several. This is checked before a non-atomic
 * transaction starts. Otherwise `DEL live` would run, and the following `RENAME new live` would be rejected.
 */
async function rejectIfKeysSpanStores(client: Client, { keys, needsOneStore, hasScript }: CommandWork): Promise<void> {
  if (!(needsOneStore || hasScript) || keys === EXCLUSIVE || keys.length < 2) return;
  await runAtomicStep(client, keys, () => null, { isReadOnly: true }).catch((thrown: unknown) => {
    if (thrown instanceof NotAtomic && thrown.obstacle === 'placement') throw thrown;
  });
}

const KEYLESS_COMMAND_ERROR = new RedisError(
  'EXECABORT Transaction discarded: a command such as KEYS or FLUSHDB, which does not name its keys, cannot run atomically with others. Send it by itself.',
);
