import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from './context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'localStore' | 'log' | 'store'>;

/** How often a test write is made to a store that refused one, so that it recovers without waiting for a client. */
const TRY_AGAIN_MS = 2_000;

/** Notices when this node's store stops taking writes, or takes seconds for each, and probes it until it takes them again. The log reports both. */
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
    const { clock, log, localStore } = this.#context;
    const nowMs = clock.monotonicMs();
    localStore.stalls.onTick();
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
    const isDue = localStore.isStalled ? !this.#isTrying : nowMs - this.#triedAtMs >= TRY_AGAIN_MS;
    if (!this.#isAnswering || !isDue) return;
    this.#triedAtMs = nowMs;
    this.#isTrying = true;
    const tried = localStore.tryWriting().finally(() => {
      this.#isTrying = false;
    });
    inBackground(log, 'making a test write', tried);
  }
}
