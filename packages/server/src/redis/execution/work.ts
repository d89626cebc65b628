// A Redis command is first turned into a plan, its `CommandWork`. This file has the helpers that build and run plans.
//
// Work can run in two ways. `run` executes it by itself. `onCopies` executes it as part of an *atomic step*, as for a
// script or a transaction: the step reads some keys into in-memory *working copies*, runs commands on the copies, and
// commits all changes together. A command such as `MSET` tries one atomic step, and may fall back to one call per key.
//
// Long work is a coroutine, which `client.budget.queue` runs in time slices, so that it does not block other clients.

import { type Coroutine, eachWithPauses, toCoroutine } from '@meridian/core/base/coroutine';
import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import type { KeyReadResult, KeyWriteResult } from '../../node/service/key-values.ts';
import { NotAtomic, type StepOperation } from '../../node/service/several-keys.ts';
import type { Client } from '../client.ts';
import type { Keyspace } from '../keyspace.ts';
import { ReplyOutput } from '../protocol/output.ts';
import {
  type CommandReply,
  isList,
  partialFailureError,
  RedisError,
  Rejection,
  type Reply,
  replySizeBytes,
  type SingleReply,
  unsupported,
} from '../protocol/replies.ts';
import { canFallBackToKeyByKey, type OnCopies, runAtomicStep } from './atomic-batch.ts';
import { encodeListReply, ReplySizeTracker } from './gathering.ts';
import { PerKeySerializer } from './per-key-serializer.ts';
import { AttemptAborted, type WorkingCopies } from './working-copies.ts';
import type { WorkingCopy } from './working-copy.ts';

/** Marks work that runs alone: it waits for all earlier commands, and all later commands wait for it. */
export const EXCLUSIVE = Symbol('alone');

/** Work on one working copy. */
export type CopyWork = (copy: WorkingCopy) => Reply | Coroutine<Reply>;

/** What a command does, once its arguments are checked. */
export interface CommandWork {
  /** The keys that the command uses. With an empty list, it does not wait for earlier commands. */
  readonly keys: readonly string[] | typeof EXCLUSIVE;
  readonly run: () => CommandReply;
  /** Without this, the command cannot be part of a script, or of a transaction that is one atomic step. */
  readonly onCopies?: OnCopies | undefined;
  /** Set only if the command is read-only: the keyspace that it reads. */
  readonly readOnlyKeyspace?: Keyspace | undefined;
  /** Whether the command is rejected if its keys are on different stores, as a script is. */
  readonly needsOneStore?: boolean | undefined;
  /** Whether the command only deletes its keys. */
  readonly onlyDeletes?: boolean | undefined;
  /** Set for an `MSET`, which replaces its keys whatever they hold. */
  readonly overwritesKeys?: boolean | undefined;
  /** Set for a `GET`, a `SET` without a condition, and a `DEL` of one key. */
  readonly plain?: PlainCommand | undefined;
  /** Set for a command that does the same to each of several keys, such as `MSET`. */
  readonly perKey?: PerKeyCommand | undefined;
  /** Whether the work may also use keys that it has not named. */
  readonly hasScript?: boolean | undefined;
  /** The work may publish messages. It then runs alone, like `PUBLISH`, so that they follow the earlier commands. */
  readonly mayPublish?: boolean;
  /** The memory that the work holds besides its command's arguments. */
  readonly bytes?: number;
}

/**
 * A command that maps to a single node operation on its only key. A batch of such commands needs no working copies,
 * and is never retried.
 */
export interface PlainCommand {
  action(): StepOperation['action'];
  /** @throws RedisError */
  replyTo(result: KeyReadResult & Partial<KeyWriteResult>): SingleReply;
}

const NO_KEYS: readonly string[] = [];

export function fixedReplyWork(reply: Reply): CommandWork {
  return { keys: NO_KEYS, run: () => reply, onCopies: () => reply };
}

export function exclusiveWork(run: () => CommandReply): CommandWork {
  return { keys: EXCLUSIVE, run };
}

/** The work of a command that reads one key. */
export function readKeyWork(space: Keyspace, key: string, onCopy: CopyWork): CommandWork {
  return {
    keys: [key],
    run: () => space.readWorkingCopy(key, onCopy),
    onCopies: (copies) => onCopy(copies.forKey(key)),
    readOnlyKeyspace: space,
  };
}

/**
 * The work of a command that changes one key. By default, the key is read, changed by `onCopy`, and written. The
 * optional `withoutRead` does the same in one call to the node, which is faster, and needs no agreement from other
 * regions.
 */
export function updateKeyWork(
  space: Keyspace,
  key: string,
  onCopy: CopyWork,
  withoutRead?: () => CommandReply,
  plain?: PlainCommand,
): CommandWork {
  const run = withoutRead ?? ((): CommandReply => space.update(key, onCopy));
  return { keys: [key], run, onCopies: (copies) => onCopy(copies.forKey(key)), plain };
}

/** The work of a command that changes several keys atomically. */
export function atomicUpdateWork(client: Client, keys: readonly string[], onCopies: OnCopies): CommandWork {
  return { keys, run: () => runAtomicStep(client, keys, onCopies), onCopies, needsOneStore: true };
}

/**
 * Runs work on in-memory working copies.
 * @throws AttemptAborted; RedisError if the work cannot run on working copies
 */
export function runOnCopies(work: CommandWork, copies: WorkingCopies): ReturnType<OnCopies> {
  if (work.onCopies) return work.onCopies(copies);
  throw unsupported(
    'command in script',
    'This command does not name its keys, so it cannot be part of a script. Send it outside the script.',
  );
}

/** The command name under which a fallback to non-atomic execution is reported. */
const REPORTED_COMMAND_NAMES = { read: 'read', write: 'mset', delete: 'del' } as const;
export const TOO_MANY_KEYS = new NotAtomic(
  'size',
  `One atomic operation may use at most ${STEP_KEYS_MAX} keys. Nothing was done. Use fewer keys per transaction, script or command.`,
);

/** A command such as `MSET` or `DEL`: it does the same to each key, and its writes do not depend on what it reads. */
export interface PerKeyCommand {
  readonly verb: keyof typeof REPORTED_COMMAND_NAMES;
  readonly keys: readonly string[];
  /** Called when a key is about to be processed. It must not throw, and its work must not wait when it runs on working copies. */
  readonly workOf: (key: string, at: number) => CommandWork;
  readonly combine: (replies: readonly Reply[]) => Reply;
  /** Processes all keys in one atomic step. A read-only command does not need this. */
  readonly runAtomically?: (() => Promise<Reply>) | undefined;
}

/** Runs a `PerKeyCommand` as one atomic step if the node can, and otherwise key by key. */
export function multiKeyWork(client: Client, command: PerKeyCommand): CommandWork {
  const { keys, combine, workOf } = command;
  function* onCopies(copies: WorkingCopies): Coroutine<Reply> {
    const replies: Reply[] = [];
    const replySize = new ReplySizeTracker(client);
    try {
      for (const [at, key] of keys.entries()) {
        const reply = yield* encodeListReply(
          client,
          yield* toCoroutine(runOnCopies(workOf(key, at), copies) as Reply | Coroutine<Reply>),
        );
        replySize.addBytes(replySizeBytes(reply));
        replies.push(reply);
        yield;
      }
    } finally {
      replySize.release();
    }
    return combine(replies);
  }
  const atOnce =
    command.runAtomically ?? ((): Promise<Reply> => runAtomicStep(client, keys, onCopies, { isReadOnly: true }));
  return {
    keys,
    run: () => atomicallyOr(keys, atOnce, (obstacle) => runKeyByKey(client, command, obstacle)),
    onCopies,
    readOnlyKeyspace: command.verb === 'read' ? client.keyspace() : undefined,
    onlyDeletes: command.verb === 'delete',
    overwritesKeys: command.verb === 'write',
    perKey: command,
  };
}

/** Calls `atOnce`, and falls back to `otherwise` if one atomic step is impossible. A single key needs no such step. */
export function atomicallyOr(
  keys: readonly string[],
  atOnce: () => Promise<Reply>,
  otherwise: (obstacle?: unknown) => Promise<Reply>,
): Promise<Reply> {
  if (keys.length === 1) return otherwise();
  if (keys.length > STEP_KEYS_MAX) return otherwise(TOO_MANY_KEYS);
  return atOnce().catch((thrown: unknown) =>
    canFallBackToKeyByKey(thrown) ? otherwise(thrown) : Promise.reject(thrown),
  );
}

/**
 * Runs a multi-key command non-atomically. `obstacle` is the error that prevented one atomic step, if any, and is
 * thrown if the namespace forbids this fallback. The client's permission on all keys is checked first (`checkAhead`),
 * so a forbidden key stops the whole command. If a key fails later, that failure is the reply.
 */
export async function runKeyByKey(
  client: Client,
  { verb, keys, workOf, combine }: PerKeyCommand,
  obstacle: unknown,
): Promise<Reply> {
  const space = client.keyspace();
  function* keyWorks(): Iterable<CommandWork> {
    for (const [at, key] of keys.entries()) yield workOf(key, at);
  }
  await client.budget.queue.run(eachWithPauses(keys, (key) => space.checkAhead(verb, key)));
  const run = () => runConcurrently(client, keyWorks());
  const replies = await (obstacle ? space.runNonAtomic(REPORTED_COMMAND_NAMES[verb], obstacle, run) : run());
  const failure = replies.find((reply) => reply instanceof RedisError);
  if (!failure) return combine(replies);
  const wroteNothing = (reply: SingleReply): boolean =>
    reply instanceof Rejection && reply.kind !== 'OUTCOME_UNKNOWN' && reply.kind !== 'INTERNAL';
  return verb === 'read' || replies.every(wroteNothing) ? failure : partialFailureError(failure);
}

/** A command with more keys runs alone, because tracking the order per key would delay other clients. */
const ORDERED_KEYS_MAX = 1_000;

/** Whether the work must not run concurrently with any other work of its client. */
export function isExclusive({ keys, mayPublish }: CommandWork): boolean {
  return keys === EXCLUSIVE || mayPublish === true || keys.length > ORDERED_KEYS_MAX;
}

/** A reply whose lists are encoded. */
export type EncodedReply = SingleReply | Promise<SingleReply>;

/** Runs work, encodes its reply if that is a list, and converts a failure into an error reply. */
export function runAndEncodeReply(client: Client, work: CommandWork): EncodedReply {
  try {
    const result = work.run();
    if (!(result instanceof Promise)) return encodeIfList(client, result);
    return result.then((reply) => encodeIfList(client, reply), client.toErrorReply);
  } catch (thrown) {
    return client.toErrorReply(thrown);
  }
}

function encodeIfList(client: Client, reply: Reply): EncodedReply {
  if (!isList(reply)) return reply;
  try {
    const output = client.budget.queue.run(encodeListReply(client, reply));
    return output instanceof Promise ? output.catch(client.toErrorReply) : output;
  } catch (thrown) {
    return client.toErrorReply(thrown);
  }
}

/** The most parts of one command that run concurrently. */
const CONCURRENCY_MAX = 64;

/**
 * Runs the parts of a command or a transaction concurrently, but in order per key. Once their replies
 * are too long, the remaining parts do not start.
 */
export async function runConcurrently(client: Client, works: Iterable<CommandWork>): Promise<readonly SingleReply[]> {
  const { budget } = client;
  const replySize = new ReplySizeTracker(client);
  const countReply = (reply: SingleReply): SingleReply => {
    // The memory of a closed connection is not accounted for, so drop the reply.
    if (budget.isConnectionClosed) return null;
    try {
      replySize.addBytes(replySizeBytes(reply));
      return reply instanceof ReplyOutput ? reply.compact() : reply;
    } catch (thrown) {
      return client.toErrorReply(thrown);
    }
  };
  const start = (work: CommandWork): EncodedReply => {
    if (replySize.rejection) return replySize.rejection;
    const result = runAndEncodeReply(client, work);
    return result instanceof Promise ? result.then(countReply) : countReply(result);
  };
  const order = new PerKeySerializer();
  const replies: SingleReply[] = [];
  const running: EncodedReply[] = [];
  const awaitRunning = async (): Promise<void> => {
    for (const result of running.splice(0)) replies.push(await result);
  };
  try {
    for (const work of works) {
      const runsAlone = isExclusive(work) || work.hasScript;
      if (runsAlone || running.length === CONCURRENCY_MAX || budget.isExhausted) await awaitRunning();
      const begin = (): EncodedReply => budget.queue.call(() => start(work));
      running.push(runsAlone ? await begin() : order.run(work.keys as readonly string[], budget.queue, begin));
    }
    await awaitRunning();
    return replies;
  } finally {
    replySize.release();
  }
}

/**
 * Runs commands serially on in-memory working copies, and adds their replies to `replies`.
 * An error that Redis itself can return, such as `WRONGTYPE`, becomes one of the replies, and the other commands take
 * effect. No application expects that behavior for Meridian's own errors (`Rejection`), so they abort the whole step.
 * @throws AttemptAborted, `Rejection`. Nothing is written then.
 */
export async function runEachOnCopies(
  client: Client,
  works: readonly CommandWork[],
  copies: WorkingCopies,
  replySize: ReplySizeTracker,
  replies: SingleReply[] = [],
  afterEach?: (work: CommandWork) => void,
): Promise<Reply> {
  const toErrorReplyOrRethrow = (thrown: unknown): RedisError => {
    if (thrown instanceof AttemptAborted) throw thrown;
    return client.toErrorReply(thrown);
  };
  function* add(result: Reply | Coroutine<Reply>): Coroutine<void> {
    let reply: SingleReply;
    try {
      reply = yield* encodeListReply(client, yield* toCoroutine(result));
    } catch (thrown) {
      reply = toErrorReplyOrRethrow(thrown);
    }
    if (reply instanceof Rejection) throw reply;
    replySize.addBytes(replySizeBytes(reply));
    afterEach?.(works[replies.length] as CommandWork);
    replies.push(reply);
    yield;
  }
  /** Runs commands until one of them, such as a script, returns a promise. */
  function* runUntilAsync(): Coroutine<void | Promise<void>> {
    while (replies.length < works.length) {
      let result: ReturnType<typeof runOnCopies>;
      try {
        result = runOnCopies(works[replies.length] as CommandWork, copies);
      } catch (thrown) {
        result = toErrorReplyOrRethrow(thrown);
      }
      // A script's promise rejects if the script was stopped half-way. The rejection aborts the step, so that nothing is written.
      if (result instanceof Promise) return result.then((reply) => client.budget.queue.run(add(reply)));
      yield* add(result);
    }
  }
  while (replies.length < works.length) await client.budget.queue.run(runUntilAsync());
  return replies;
}
