import { ERRORS, MeridianError } from '@meridian/core/base/errors';
import { hashOfKey } from '@meridian/core/base/key-map';
import { WRITE_ID } from '@meridian/core/base/write-id';
import { WRITE_AGE_MS_MAX } from '@meridian/core/consensus/paxos/client-writes';
import type { Clock } from '../../ports/clock.ts';
import { type KeyMutation, UnknownWrite } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import type { CommitResult } from './commit.ts';

/** The node remembers at least this many of its last writes, and about twice as many at most. */
export const RECENT_WRITES_MIN = 8_192;
/** About what a result takes in memory. One with a longer text counts as several. */
const RESULT_BYTES = 1_024;

interface Entry {
  /** Of the nonce and the key. The texts themselves could keep the whole request in memory. */
  readonly check: number;
  result: Promise<CommitResult> | undefined;
}

/** By client, and then by sequence. */
type Generation = Map<string, Map<number | string, Entry>>;

/**
 * The results of this node's last writes, by their ids. A duplicate that a runtime or proxy sends to the same node gets the first result,
 * or waits for it. This works in all namespaces and for batches, but does not survive a restart.
 */
export class RecentWrites {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  // Two generations, because a map that loses an entry per write is costly to collect (docs/internals/runtime.md).
  #newer: Generation = new Map();
  #older: Generation | undefined;
  #newerCount = 0;
  #newerSinceMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  once(
    namespace: string,
    operations: readonly KeyMutation[],
    { writeId, batchPart }: RequestOptions,
    commit: () => Promise<CommitResult>,
  ): Promise<CommitResult> {
    // A retry asks the key's register, which can settle what the first copy has left unknown.
    if (!writeId || writeId.isRetry) return commit();
    this.#rotateIfDue();
    const { client, sequence, nonce, ticket } = writeId;
    const name = nameOf(sequence, batchPart, operations);
    const check = checkOf(namespace, nonce, operations);
    const entries = this.#newer.get(client) ?? new Map<number | string, Entry>();
    const known = entries.get(name) ?? this.#older?.get(client)?.get(name);
    if (known?.result && known.check === check) return known.result;
    if (entries.size === 0) this.#newer.set(client, entries);
    const entry: Entry = { check, result: undefined };
    entries.set(name, entry);
    this.#newerCount += operations.length;
    const isStored = ticket !== undefined && batchPart === undefined && operations[0]?.action.kind !== 'delete';
    entry.result = commit().then((result) => this.#onResult(entry, result, isStored));
    return entry.result;
  }

  /**
   * The result of a write that is running or has ended. A rejection that invites a retry is not kept, because the client may be asking
   * about that retry, which can still arrive. @throws UnknownWrite
   */
  resultOf(
    namespace: string,
    operations: readonly KeyMutation[],
    { writeId, batchPart, conditions }: RequestOptions,
  ): Promise<CommitResult> {
    if (!writeId || writeId.isRetry || conditions?.idempotencyKey !== undefined) throw new UnknownWrite();
    this.#rotateIfDue();
    const { client, sequence, nonce } = writeId;
    const name = nameOf(sequence, batchPart, operations);
    const known = this.#newer.get(client)?.get(name) ?? this.#older?.get(client)?.get(name);
    if (!known?.result || known.check !== checkOf(namespace, nonce, operations)) throw new UnknownWrite();
    return known.result;
  }

  #rotateIfDue(): void {
    const nowMs = this.#clock.monotonicMs();
    const ageMs = nowMs - this.#newerSinceMs;
    if (this.#newerCount < RECENT_WRITES_MIN && ageMs < WRITE_AGE_MS_MAX) return;
    this.#older = ageMs < 2 * WRITE_AGE_MS_MAX ? this.#newer : undefined;
    [this.#newer, this.#newerCount, this.#newerSinceMs] = [new Map(), 0, nowMs];
  }

  /** `isStored`: the key's register stores any success of this write, so memory need not. */
  #onResult(entry: Entry, result: CommitResult, isStored: boolean): CommitResult {
    const { outcomes } = result;
    if (outcomes.every(invitesRetry) || (isStored && !(outcomes[0] instanceof Error))) entry.result = undefined;
    for (const outcome of outcomes) {
      // Until its stack is read, an error keeps the closures of its request alive, and with them the value.
      const text = outcome instanceof Error ? outcome.stack : outcome.counter;
      this.#newerCount += Math.floor((text?.length ?? 0) / RESULT_BYTES);
    }
    return result;
  }
}

function nameOf(sequence: number, batchPart: number | undefined, { length }: readonly KeyMutation[]): number | string {
  return batchPart === undefined ? sequence : `${sequence} ${batchPart} ${length}`;
}

function checkOf(namespace: string, nonce: number, operations: readonly KeyMutation[]): number {
  return hashOfKey(operations[0]?.key ?? '', hashOfKey(namespace, nonce));
}

/** Such a write had no effect, and its client sends it again under the same id. */
function invitesRetry(outcome: unknown): boolean {
  if (!(outcome instanceof MeridianError)) return false;
  return outcome.figures.parameter === WRITE_ID || ['retry', 'later'].includes(ERRORS[outcome.code].retry);
}
