import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import type { Ballot } from '@meridian/core/consensus/paxos/ballot';
import type { Clock } from '../../../../ports/clock.ts';
import { yieldToOthers } from '../../../runtime/timing.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import type { ChosenFlags } from './chosen-flags.ts';

/** A namespace counts as watched for this long after a watcher's request. Watchers send a request at least once per second. */
const WATCHED_MS = 10_000;
const WRITE_BATCH_SIZE = 512;

/**
 * A *flag* records in memory that a register's ballot is chosen, and is normally written to its row seconds later.
 * This class writes the flags of watched namespaces immediately, because watchers see only the rows. If that fails, or
 * the value has not arrived yet, the flag stays in `ChosenFlags`, which handles it like any other flag.
 */
export class WatchedFlagWriter {
  readonly #flags: ChosenFlags;
  readonly #acceptor: DurableAcceptor;
  readonly #clock: Clock;
  readonly #watchedUntilMs = new Map<NamespaceId, number>();
  /** The keys collected in this iteration of the event loop. */
  #keysToWrite: Set<RecordKey> | undefined;
  #latestWrite: Promise<unknown> = Promise.resolve();

  constructor(flags: ChosenFlags, acceptor: DurableAcceptor, clock: Clock) {
    this.#flags = flags;
    this.#acceptor = acceptor;
    this.#clock = clock;
  }

  /**
   * Marks a namespace as watched. Resolves once its rows reflect everything that this node currently knows to be
   * chosen, or writing them has failed.
   */
  watch(id: NamespaceId): Promise<unknown> {
    const wasWatched = this.isWatched(id);
    this.#watchedUntilMs.set(id, this.#clock.monotonicMs() + WATCHED_MS);
    if (!wasWatched) for (const key of this.#flags.keys()) this.onUnwrittenFlag(key);
    return this.#latestWrite;
  }

  /** Called when a key has a flag that its row lacks. Schedules the write if the namespace is watched. */
  onUnwrittenFlag(key: RecordKey): void {
    if (this.#watchedUntilMs.size === 0 || !this.isWatched(namespaceIdOf(key))) return;
    if (!this.#keysToWrite) {
      const keysToWrite = new Set<RecordKey>();
      this.#keysToWrite = keysToWrite;
      this.#latestWrite = yieldToOthers(this.#clock).then(() => this.#write([...keysToWrite]));
    }
    this.#keysToWrite.add(key);
  }

  /** Whether a watcher has recently read the namespace from this node. */
  isWatched(id: NamespaceId): boolean {
    if ((this.#watchedUntilMs.get(id) ?? Number.NEGATIVE_INFINITY) > this.#clock.monotonicMs()) return true;
    this.#watchedUntilMs.delete(id);
    return false;
  }

  #write(keys: readonly RecordKey[]): Promise<unknown> {
    this.#keysToWrite = undefined;
    const ballots = keys.flatMap((key): [RecordKey, Ballot][] => {
      const flag = this.#flags.get(key);
      return flag ? [[key, flag.ballot]] : [];
    });
    const writes: Promise<unknown>[] = [];
    for (let at = 0; at < ballots.length; at += WRITE_BATCH_SIZE)
      writes.push(this.#acceptor.flagAsChosen(new Map(ballots.slice(at, at + WRITE_BATCH_SIZE))));
    return Promise.allSettled(writes);
  }
}
