import { Pace, type Steps, stepsOf } from '@meridian/core/steps';
import { NotOneStep, STEP_KEYS_MAX } from '../../node/service/several-keys.ts';
import type { Client, Watched } from '../client.ts';
import { encoded, Gathering } from '../gathering.ts';
import { inOneStep } from '../one-step.ts';
import { bytesOf, hasCode, NO_LIST, RedisError, Refusal, type Reply, type Single } from '../replies.ts';
import { MissingKey, type Slots } from '../slots.ts';
import { ALONE, runAll, runOn, type Work } from '../work.ts';

/** The commands between `MULTI` and `EXEC`, with their arguments checked. */
interface Planned {
  readonly works: readonly Work[];
  readonly watched: Watched | undefined;
  readonly mayWrite: boolean;
}

/** Plans the work of `EXEC`: collects the watched keys and the keys of all queued commands. */
export function* executing(client: Client, planned: Planned): Steps<Work> {
  const { works, watched } = planned;
  const named = [...(watched?.versions.keys() ?? [])];
  const distinct = new Set(named);
  const pace = new Pace();
  for (const { keys } of works)
    for (const key of keys === ALONE ? [] : keys) {
      named.push(key);
      if (distinct.size <= STEP_KEYS_MAX) distinct.add(key);
      if (pace.isDue(key.length)) yield;
    }
  const keys = works.some((work) => work.keys === ALONE) ? ALONE : named;
  const mayPublish = works.some((work) => work.mayPublish);
  return { keys, mayPublish, run: () => execute(client, planned, [...distinct]) };
}

/**
 * Runs the queued commands as one atomic step. If that is impossible, a strong namespace refuses the transaction. An eventual namespace
 * falls back to running the commands as a pipeline, as release 0.3.0 did, but refuses too if keys are watched. So does a new cluster
 * whose nodes have not all met, because it would apply some of the writes and refuse others.
 */
async function execute(client: Client, planned: Planned, keys: readonly string[]): Promise<Reply> {
  const { works, watched, mayWrite } = planned;
  const space = client.keyspace();
  if (watched && (watched.unconfirmed > 0 || watched.namespace !== space.name))
    throw new RedisError('EXECABORT Transaction discarded, because WATCH has failed, or was for another database.');
  const canBeOneStep = works.every(({ onSlots }) => onSlots);
  // Without WATCH, no step is needed for a single command, which is atomic anyway, or for commands that name no keys and cannot be in one.
  if (!watched && (works.length <= 1 || (keys.length === 0 && !canBeOneStep))) return runAll(client, works);
  let hasRead = false;
  // The replies stay in memory until the step is committed, so their size is accounted for. Each retry starts a new count.
  let gathering = new Gathering(client);
  const onSlots = (slots: Slots): Reply | Promise<Reply> => {
    hasRead = true;
    gathering.end();
    gathering = new Gathering(client);
    const hasChanged = [...(watched?.versions ?? [])].some(([key, version]) => slots.versionOf(key) !== version);
    return hasChanged ? NO_LIST : runEach(client, works, slots, gathering);
  };
  try {
    if (!canBeOneStep) throw NAMES_NO_KEYS;
    return await inOneStep(client, keys, onSlots, { isReadOnly: !mayWrite });
  } catch (thrown) {
    // An atomic step needs the right to read all its keys. For a client that may only write, a step is therefore impossible too.
    const isImpossible =
      thrown instanceof NotOneStep || thrown === NAMES_NO_KEYS || (hasCode(thrown, 'FORBIDDEN') && !hasRead);
    if (!isImpossible || watched || (await space.namespace()).mode === 'strong') throw thrown;
    // If the nodes meet while it waits, one step may have become possible.
    const hasWaited = mayWrite && (await space.service.upgrade.ensureMet('A transaction can write', space.options));
    return hasWaited ? execute(client, planned, keys) : runAll(client, works);
  } finally {
    gathering.end();
  }
}

const NAMES_NO_KEYS = new RedisError(
  'EXECABORT Transaction discarded: a command such as KEYS or FLUSHDB, which does not name its keys, cannot be in one step with others. Send it by itself.',
);

/**
 * An error that Redis also has is one of the replies, and the other commands take effect. No program expects that of Meridian's own
 * refusals, so they end the whole transaction. @throws MissingKey, Refusal. Nothing is written then.
 */
async function runEach(client: Client, works: readonly Work[], slots: Slots, gathering: Gathering): Promise<Reply> {
  const replies: Single[] = [];
  const failed = (thrown: unknown): RedisError => {
    if (thrown instanceof MissingKey) throw thrown;
    return client.failed(thrown);
  };
  function* add(made: Reply | Steps<Reply>): Steps<void> {
    let reply: Single;
    try {
      reply = yield* encoded(client, yield* stepsOf(made));
    } catch (thrown) {
      reply = failed(thrown);
    }
    if (reply instanceof Refusal) throw reply;
    gathering.count(bytesOf(reply));
    replies.push(reply);
    yield;
  }
  /** Runs commands until one of them, such as a script, returns a promise. */
  function* untilWaiting(): Steps<void | Promise<void>> {
    while (replies.length < works.length) {
      let made: ReturnType<typeof runOn>;
      try {
        made = runOn(works[replies.length] as Work, slots);
      } catch (thrown) {
        made = failed(thrown);
      }
      // A script's promise rejects if the script was stopped half-way. The rejection aborts the step, so that nothing is written.
      if (made instanceof Promise) return made.then((reply) => client.budget.queue.run(add(reply)));
      yield* add(made);
    }
  }
  while (replies.length < works.length) await client.budget.queue.run(untilWaiting());
  return replies;
}
