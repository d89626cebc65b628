import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import type { LinkOwner } from '../../replication/link-owner.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job, type PassResult } from '../../runtime/job.ts';
import { inBackground } from '../../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../../store/context.ts';
import type { StoreIdentity } from '../../store/identity/identity.ts';
import { layoutProgress, readLayoutEpoch, recordEpoch, recordEpochDone } from '../../store/metadata/layout-metadata.ts';
import { countKeysLeftToCopy, recordBootstrapProgress } from './copied-data.ts';
import { mustRejoin, rejoin } from './rejoining.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'bootstrap' | 'clock' | 'log' | 'storeChunks' | 'waitUntilWritable'>;

/** The name of the task that does a store's work in each phase. If several nodes share the store, `LinkOwner` picks one to run it. */
const TASK = 'layout';

/**
 * The work that a store must do in one phase. It resolves to `false` if it cannot finish yet, and is then called again. It must be
 * idempotent, because the node may stop after doing the work and before recording that.
 */
export type PhaseWork = (layout: RunningLayout) => Promise<boolean>;

interface Collaborators {
  readonly linkOwner: LinkOwner;
  readonly workByPhase: Partial<Readonly<Record<LayoutPhase, PhaseWork>>>;
  /** Starts to record on this store's disk that consensus has chosen the latest layout, if the node knows that only in memory. */
  readonly saveChosenLayout: () => void;
  readonly identity: StoreIdentity;
}

/**
 * Does this store's work for each phase of a layout change, and records its progress on disk. A phase is on disk before
 * its work starts, and the work is recorded as done only if the cluster is still in that phase when the work ends.
 * An *epoch* is the number of a phase. This class compares three of them:
 * - `catalog.layout.epoch`: the latest that this node knows of, perhaps only in memory.
 * - `savedRunningLayout.epoch`: that of the latest layout change as saved on this store's disk.
 * - `readLayoutEpoch(store)`: the latest whose work this store has begun.
 */
export class StorePhaseRunner {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.job = new Job(context, {
      name: 'rebalancing',
      onCheck: () => this.#onCheck(),
      isDue: () => this.#layoutWithWorkDue() !== undefined,
      pass: () => this.#pass(),
      backlog: () => countKeysLeftToCopy(context),
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  #onCheck(): void {
    const { catalog, log } = this.#context;
    const running = catalog.layout.savedRunningLayout;
    if (catalog.layout.isChanging) inBackground(log, 'counting copied keys', recordBootstrapProgress(this.#context));
    // Save the latest layout to disk first. Otherwise a restart could take this store back to a phase that the others have left.
    if ((running?.epoch ?? 0) < catalog.layout.epoch) this.#collaborators.saveChosenLayout();
  }

  /** The running layout, if this node has work to do in its current phase. */
  #layoutWithWorkDue(): RunningLayout | undefined {
    const { catalog, store } = this.#context;
    const running = catalog.layout.savedRunningLayout;
    if (!running || running.epoch !== catalog.layout.epoch) return undefined;
    // Another node that shares this store has recorded a later phase than this node knows. Wait until peers send the newer layout.
    if (readLayoutEpoch(store) > running.epoch) return undefined;
    return layoutProgress(store, running.epoch).isDone || !this.#collaborators.linkOwner.isTaskAssignedHere(TASK)
      ? undefined
      : running;
  }

  async #pass(): Promise<PassResult> {
    const running = this.#layoutWithWorkDue();
    if (running) await this.#work(running, readLayoutEpoch(this.#context.store));
    return { isUnfinished: this.#layoutWithWorkDue() !== undefined };
  }

  async #work(running: RunningLayout, epochBefore: number): Promise<void> {
    const { store, bootstrap, waitUntilWritable } = this.#context;
    // `waitUntilWritable` returns a promise while the store is not ready for writes. Do no work then, because its disk
    // may still prove to be an old snapshot that lacks writes which peers have seen.
    if (waitUntilWritable()) return;
    // A store that had left the cluster, and is added again with its old disk, first needs a new id.
    if (mustRejoin(this.#context, running)) {
      rejoin(this.#context, this.#collaborators.identity, running);
      return;
    }
    if (epochBefore !== running.epoch) {
      // Record that a changed cluster file no longer makes this store bootstrap again.
      await bootstrap.recordRunningLayout();
      await recordEpoch(store, running.epoch);
    }
    if ((await this.#collaborators.workByPhase[running.phase]?.(running)) === false) return;
    if (this.#context.catalog.layout.epoch === running.epoch) await recordEpochDone(store, running.epoch);
  }
}
