import { WELL } from '../../cluster/grade.ts';
import { Job, type PassEnd } from '../../runtime/job.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'localStore' | 'log' | 'peers' | 'status' | 'store'>;

/** The pause after a test write that has failed. It does not grow, so that the store recovers soon, and without waiting for a client. */
const TRY_AGAIN_MS = 1_500;

/** Notices when this node's store stops taking writes, and says so in the log. It probes a store that fails or is slow until it is well. */
export class WriteProbe {
  readonly job: Job;
  readonly #context: Dependencies;
  /** When the store was first seen to take no writes. */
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
    // Other programs can fill the disk of an idle node. The test write decides, because the store may be able to make room.
    if (this.#context.store.isShortOfRoom?.()) return true;
    const { peers, status } = this.#context;
    // The adapter of a database checks by itself whether it answers again.
    return (
      status.isStoreReachable && (!status.isStoreWorking || peers.own.isCommitLate || peers.own.disk.grade !== WELL)
    );
  }

  async #probe(): Promise<PassEnd> {
    const { localStore, status } = this.#context;
    await localStore.tryWriting();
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
      const reason = localStore.failure ?? (status.isStoreReachable ? stalled : 'the database does not respond');
      log.warn({ event: 'store.unwritable', reason }, 'the store cannot accept writes; check its disk or database');
    }
  }
}
