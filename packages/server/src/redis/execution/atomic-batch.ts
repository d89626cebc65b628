// Runs a Redis transaction, script or multi-key command atomically. Such a unit of work is a *step* (`AtomicBatch`).
// An *attempt* runs the step's commands on in-memory *working copies* of the keys that were read for it. The node then
// commits the changed copies together, or starts another attempt if a key has changed meanwhile.
//
// A script may also use keys that it did not name in advance: it reads 7 from `next-id`, and then uses `order:7`. That
// attempt is discarded, and the next one reads `order:7` too. Repeating until no key is missing is *key discovery*.

import { type Coroutine, isCoroutine } from '@meridian/core/base/coroutine';
import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { TRANSACTION_KEYS_MAX } from '@meridian/core/consensus/transactions/transaction';
import type { KeyReadResult } from '../../node/service/key-values.ts';
import {
  type KeysUpdaterDecision,
  type KeyUpdateWrite,
  NotAtomic,
  STEP_BYTES_MAX,
} from '../../node/service/several-keys.ts';
import type { Reserve } from '../budget.ts';
import type { Client } from '../client.ts';
import { type Keyspace, writtenBytesOf } from '../keyspace.ts';
import { hasCode, type Reply, rejection } from '../protocol/replies.ts';
import { KeyListingCache } from './key-listing-cache.ts';
import { SeededRandom } from './seeded-random.ts';
import { AttemptAborted, MissingKey, WorkingCopies } from './working-copies.ts';
import type { WorkingCopy } from './working-copy.ts';

/**
 * The commands of a step: changes the working copies, and returns the reply. It is called for each attempt, so it must
 * defer any other side effect with `WorkingCopies.afterCommit`.
 */
export type OnCopies = (copies: WorkingCopies) => Reply | Coroutine<Reply> | Promise<Reply>;

export interface StepOptions {
  /** Guarantees that no working copy is changed. The keys are then neither locked nor reserved. */
  readonly isReadOnly?: boolean | undefined;
  /** Further keys, which are replaced without being read, and so need no read permission. Their working copies start empty. */
  readonly replaced?: readonly string[] | undefined;
  /** Keys that are read without being locked. The step is still retried if one of them changes. */
  readonly unlocked?: readonly string[] | undefined;
  /** Set if the caller retries a rejected step in smaller parts. No client sees the rejection, so metrics omit it. */
  readonly isRetriedInParts?: boolean | undefined;
}

/** The most times that a step is retried to discover keys that it did not name. */
export const KEY_DISCOVERY_RETRIES_MAX = 100;

/**
 * Runs `onCopies` as one step, in the client's namespace. `keys` are the keys that the step names in advance.
 * @throws NotAtomic, or any error that `onCopies` throws. Nothing is written then.
 */
export async function runAtomicStep(
  client: Client,
  keys: readonly string[],
  onCopies: OnCopies,
  options: StepOptions = {},
): Promise<Reply> {
  const space = client.keyspace();
  const read = [...new Set(keys)];
  const step = {
    space,
    read,
    declaredKeyCount: read.length,
    seededRandom: new SeededRandom(space.frontEnd.random),
    onCopies,
    options,
  };
  try {
    return await runAndCommit(step);
  } catch (thrown) {
    addMissingKeys(step, thrown);
  }
  return options.isReadOnly ? discoverKeys(step) : discoverKeysSerialized(step);
}

/**
 * Runs key discovery for one step at a time, among steps that share a key. The node's locks are released between
 * attempts. So while a script retries with `order:7`, a concurrent one could advance `next-id`. The first would then
 * need `order:8`, and so on without end.
 */
async function discoverKeysSerialized(step: AtomicBatch): Promise<Reply> {
  const { frontEnd, budget, name, options, service } = step.space;
  const untilMs = frontEnd.clock.wallMs() + options.timeoutMs;
  const keys = step.read.filter((key) => service.mayChange(name, key)).map((key) => `${name} ${key}`);
  // `budget.queue` runs the connection's work in time slices, so that it does not block other clients.
  const [outcome] = await frontEnd.keyDiscoverySerializer.run(keys, budget.queue, () =>
    Promise.allSettled([frontEnd.clock.wallMs() < untilMs ? discoverKeys(step) : Promise.reject(QUEUE_TIMEOUT)]),
  );
  if (outcome.status === 'rejected') throw outcome.reason;
  return outcome.value;
}

const QUEUE_TIMEOUT = rejection(
  'RATE_LIMITED',
  'Too many scripts are waiting for the same keys. Nothing was written. Try again later.',
);

/** Retries a step until it has read all keys that it uses. */
async function discoverKeys(step: AtomicBatch): Promise<Reply> {
  // From the second retry on, a script's `KEYS` and `SCAN` results are cached, or they could keep yielding new keys.
  const stepWithCachedListings = { ...step, listings: new KeyListingCache() };
  for (let count = 0; count < KEY_DISCOVERY_RETRIES_MAX; count++) {
    try {
      return await runAndCommit(count === 0 ? step : stepWithCachedListings);
    } catch (thrown) {
      addMissingKeys(step, thrown);
    }
  }
  throw rejection(
    'VALUE_TOO_LARGE',
    `The script still used new keys outside KEYS after ${KEY_DISCOVERY_RETRIES_MAX} runs to find them. Nothing was written. Pass its keys in KEYS, and do not build key names from changing values such as TIME.`,
  );
}

/**
 * Adds the keys that an attempt was missing. The attempt must not extend the list itself, because the node may
 * discard that attempt, and start another with the values of only the original keys.
 * @throws any other failure
 */
function addMissingKeys({ read }: AtomicBatch, thrown: unknown): void {
  if (!(thrown instanceof MissingKey)) throw thrown;
  read.push(...thrown.keys);
}

/**
 * Runs and commits the step with the keys known so far, and then runs its `afterCommit` effects.
 * @throws MissingKey
 */
async function runAndCommit(step: AtomicBatch): Promise<Reply> {
  const { budget } = step.space;
  const { reply, copies } = await budget.withMemory((reserve) => budget.queue.call(() => callNode(step, reserve)));
  for (const effect of copies.afterCommitEffects) effect();
  return reply;
}

/**
 * Whether a step did nothing, for a reason that need not prevent processing its keys one by one. Commands
 * whose writes do not depend on what they read, such as `MSET`, then fall back to that.
 */
export function canFallBackToKeyByKey(thrown: unknown): boolean {
  return thrown instanceof NotAtomic || hasCode(thrown, 'STORE_UNAVAILABLE', 'STORE_FULL');
}

/** A step, with the state that it keeps across attempts. */
interface AtomicBatch {
  readonly space: Keyspace;
  /** The keys to read: at first, those that the command names. Each attempt adds the keys that it was missing. */
  readonly read: string[];
  /** How many keys were named. */
  readonly declaredKeyCount: number;
  readonly seededRandom: SeededRandom;
  readonly listings?: KeyListingCache;
  readonly onCopies: OnCopies;
  readonly options: StepOptions;
}

interface Outcome {
  readonly reply: Reply;
  readonly copies: WorkingCopies;
}

/** Has the node read the keys and commit the writes. After a conflict, the node calls `decide` again. */
async function callNode(step: AtomicBatch, reserve: Reserve): Promise<Outcome> {
  const { space, read } = step;
  const { isReadOnly, replaced, unlocked } = step.options;
  const { severalKeys } = space.service;
  space.ensureConnected();
  if (read.length === 0 && !replaced?.length) return runAttempt(step, [], reserve);
  const scheduleDecode = space.budget.queue.call.bind(space.budget.queue);
  const options = {
    ...space.options,
    // Hashes and sets are returned as separate fields, instead of serialized.
    acceptsFields: true,
    onDecompress: reserve,
    scheduleDecode,
    isRetriedInParts: step.options.isRetriedInParts,
  };
  if (isReadOnly) return runAttempt(step, await severalKeys.get(space.name, read, options), reserve);
  const decide = async (
    readResults: readonly KeyReadResult[],
    namespace: Namespace,
    isOptimistic = false,
  ): Promise<KeysUpdaterDecision<Outcome>> => {
    const result = await runAttempt(step, readResults, reserve, namespace, isOptimistic);
    return { result, writes: await space.budget.queue.run(collectWrites(result.copies, space.nowMs(), reserve)) };
  };
  return severalKeys.update(space.name, { read, replaced, unlocked }, { decide }, options);
}

/**
 * Runs the commands on working copies of the values that were read. Writes nothing. `reserve` claims memory from the
 * connection's budget, and throws if the attempt must wait for it. `mayBeOutdated` is set after an optimistic read.
 */
async function runAttempt(
  { space, read, declaredKeyCount, seededRandom, listings, onCopies, options }: AtomicBatch,
  readResults: readonly KeyReadResult[],
  reserve: Reserve,
  namespace?: Namespace,
  mayBeOutdated = false,
): Promise<Outcome> {
  const readBytes = readResults.reduce((sum, readResult) => sum + space.estimateMemoryBytes(readResult), 0);
  reserve(readBytes);
  if (options.isReadOnly) for (const { values } of readResults) space.frontEnd.statistics.countRead(values.length > 0);
  // All keys of a step see the same time, as in Redis.
  const nowMs = space.nowMs();
  // To discover several keys at once, an attempt treats an unread key as empty and continues. That wrong value can lead
  // the script to keys that it does not really need. So successive attempts may add only 1, 1, 2, 4, ... keys. Nor may
  // one attempt jump past a limit on a step's keys: that of a strong namespace, or the higher one of an eventual one.
  const keysUntilLimit = (read.length < TRANSACTION_KEYS_MAX ? TRANSACTION_KEYS_MAX : STEP_KEYS_MAX) - read.length;
  const missingMax = Math.max(1, Math.min(read.length - declaredKeyCount, keysUntilLimit));
  const assumeEmpty = (missing: number): WorkingCopy | undefined =>
    missing < missingMax ? space.createWorkingCopy(undefined, namespace, nowMs) : undefined;
  // `madeBytes` is the size of the strings that the commands have built so far.
  const copies: WorkingCopies = new WorkingCopies(assumeEmpty, seededRandom.newGenerator(), (madeBytes) => {
    if (madeBytes > STEP_BYTES_MAX && copies.byKey.size > 1) throw writeSizeError();
    reserve(Math.max(readBytes, madeBytes));
  });
  copies.listings = listings;
  copies.mayBeOutdated = mayBeOutdated;
  for (const [at, key] of read.entries())
    copies.add(key, space.createWorkingCopy(readResults[at], namespace, nowMs), readResults[at]);
  for (const key of options.replaced ?? []) copies.add(key, space.createWorkingCopy(undefined, namespace, nowMs));
  try {
    const work = onCopies(copies);
    const reply = await (work instanceof Promise || !isCoroutine(work) ? work : space.budget.queue.run(work));
    if (copies.missingKeys.length === 0) return { reply, copies };
  } catch (thrown) {
    // After a missing key was assumed to be empty, any failure may be due to that assumption.
    if (copies.missingKeys.length === 0) throw thrown instanceof AttemptAborted ? thrown.cause : thrown;
  }
  throw new MissingKey(copies.missingKeys);
}

function* collectWrites(
  { byKey }: WorkingCopies,
  nowMs: number,
  reserve: Reserve,
): Coroutine<readonly KeyUpdateWrite[]> {
  const writes: KeyUpdateWrite[] = [];
  let bytes = 0;
  for (const [key, copy] of byKey) {
    reserve(bytes + copy.builtStringBytes);
    const { mutation, edits = [] } = yield* copy.computeWrites(nowMs);
    if (!mutation && edits.length === 0) continue;
    writes.push({ key, mutation, edits });
    bytes += writtenBytesOf({ mutation, edits });
    if (byKey.size > 1 && bytes > STEP_BYTES_MAX) throw writeSizeError();
    reserve(bytes);
    yield;
  }
  return writes;
}

function writeSizeError(): NotAtomic {
  return new NotAtomic(
    'size',
    `One atomic operation may write at most ${STEP_BYTES_MAX} bytes. Nothing was done. Write less per transaction, script or command.`,
  );
}
