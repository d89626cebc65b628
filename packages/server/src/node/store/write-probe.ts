import { WELL } from '../cluster/grade.ts';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from './context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'localStore' | 'log' | 'peers' | 'store'>;

/** How often a test write is made to a store that refused one, so that it recovers without waiting for a client. */
const TRY_AGAIN_MS = 2_000;

/** Notices when this node's store stops taking writes, and says so in the log. It probes a store that fails or is slow until it is well. */
export class WriteProbe {
  readonly #context: Dependencies;
  /** When the store was first seen to take no writes. */
  #brokenAtMs: number | undefined;
  #triedAtMs = 0;
  #isTrying = false;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  get isWritable(): boolean {
    const { failure, isStalled } = this.#context.localStore;
    return failure === undefined && !isStalled && this.#isAnswering;
  }

  /** Whether the database of a shared store answers, which its adapter checks continuously. Always true for an embedded store. */
  get #isAnswering(): boolean {
    return this.#context.store.shared?.isAnswering !== false;
  }

  onTick(): void {
    const { clock, log, localStore, peers } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#report(nowMs);
    const isSlow = localStore.isStalled || peers.own.isCommitLate || peers.own.disk.grade !== WELL;
    const isDue = isSlow ? !this.#isTrying : !this.isWritable && nowMs - this.#triedAtMs >= TRY_AGAIN_MS;
    if (!this.#isAnswering || !isDue) return;
    this.#triedAtMs = nowMs;
    this.#isTrying = true;
    const tried = localStore.tryWriting().finally(() => {
      this.#isTrying = false;
    });
    inBackground(log, 'making a test write', tried);
  }

  #report(nowMs: number): void {
    const { log, localStore } = this.#context;
    if (this.isWritable) {
      if (this.#brokenAtMs === undefined) return;
      log.info({ afterMs: Math.round(nowMs - this.#brokenAtMs) }, 'the store takes writes again');
      this.#brokenAtMs = undefined;
      return;
    }
    if (this.#brokenAtMs === undefined) {
      this.#brokenAtMs = nowMs;
      const reason =
        localStore.failure ?? (localStore.isStalled ? 'the disk is stalled' : 'the database does not answer');
      log.warn({ reason }, 'the store takes no writes');
    }
  }
}
