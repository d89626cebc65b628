import { WELL } from '../../cluster/grade.ts';
import { Job, type PassResult } from '../../runtime/job.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'localStore' | 'log' | 'peers' | 'status' | 'store'>;

/** The delay after a failed test write. There is no backoff, so that the store recovers soon, without waiting for a client write. */
const TRY_AGAIN_MS = 1_500;

/**
 * Detects and logs when this node's store stops accepting writes. Probes a failing or slow store with test writes until
 * it is healthy. It uses three flags of the node's `status`:
 * - `isStoreReachable`: the store responds. Only an external database can fail to.
 * - `isStoreWritable`: the last write succeeded, however slowly.
 * - `isStoreWorking`: both of these hold, and the store is not *stalled* (taking seconds per commit).
 */
export class WriteProbe {
  readonly job: Job;
  readonly #context: Dependencies;
  /** When the store was first seen to accept no writes. */
  #brokenAtMs: number | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
    this.job = new Job(context, {
      name: 'write-probe',
      onCheck: () => this.#report(context.clock.monotonicMs()),
      isDue: () => this.#isDue(),
      pass: () => this.#probe(),
      retryMs: { min: TRY_AGAIN_MS, max: TRY_AGAIN_MS },
    });
  }

  #isDue(): boolean {
    // Other programs can fill the disk of an idle node. Only a test write shows whether writes then fail, because the
    // store may be able to free space.
    if (this.#context.store.isShortOfSpace?.()) return true;
    const { peers, status } = this.#context;
    // An unreachable database is not probed here, because its adapter checks whether it responds again. A disk is also
    // probed if its latest commits were late, or if its *grade* (a rating of its recent latency) is not `WELL`.
    return (
      status.isStoreReachable &&
      (!status.isStoreWorking || peers.ownHealth.isCommitLate || peers.ownHealth.disk.grade !== WELL)
    );
  }

  async #probe(): Promise<PassResult> {
    const { localStore, status } = this.#context;
    await localStore.makeTestWrite();
    return status.isStoreWritable ? {} : { problem: 'the store rejects writes' };
  }

  #report(nowMs: number): void {
    const { log, localStore, status } = this.#context;
    if (status.isStoreWorking) {
      if (this.#brokenAtMs === undefined) return;
      log.info(
        { event: 'store.writable', afterMs: Math.round(nowMs - this.#brokenAtMs) },
        'the store accepts writes again',
      );
      this.#brokenAtMs = undefined;
      return;
    }
    if (this.#brokenAtMs === undefined) {
      this.#brokenAtMs = nowMs;
      const stalled = `the ${this.#context.store.shared ? 'database' : 'disk'} is stalled`;
      const unusable = status.hasMismatch ? 'the tables of the database do not match' : 'the database does not respond';
      const reason = localStore.lastWriteFailure ?? (status.isStoreReachable ? stalled : unusable);
      log.warn({ event: 'store.unwritable', reason }, 'the store cannot accept writes; check its disk or database');
    }
  }
}
