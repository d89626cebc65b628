// From its first online layout change on, a cluster uses the *running layout*, which the nodes agree on by consensus.
// A change takes the running layout through several phases, and
// each phase has a number, its *epoch*. The next phase starts only when every store has recorded on its disk that its
// work for the current phase is done. See docs/internals/placement.md.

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

/** The name of this task. If several nodes share the store, `LinkOwner` picks one of them to run it. */
const TASK = 'layout';

/**
 * A store's work in one phase. It resolves to `false` if it cannot finish yet, and is then called again. It must be
 * idempotent, because the node may stop after doing the work and before recording it as done.
 */
export type PhaseWork = (layout: RunningLayout) => Promise<boolean>;

interface Collaborators {
  readonly linkOwner: LinkOwner;
  readonly workByPhase: Partial<Readonly<Record<LayoutPhase, PhaseWork>>>;
  /** Starts to save the latest layout on this store's disk, if the node has it only in memory. */
  readonly saveChosenLayout: () => void;
  readonly identity: StoreIdentity;
}

/**
 * Takes this store through each phase of a layout change, in these steps:
 * 1. The node learns of the phase, perhaps only in memory (`catalog.layout.epoch`).
 * 2. The layout with that phase is saved on the store's disk (`savedRunningLayout.epoch`).
 * 3. The store records that it has begun the phase (`recordEpoch`, `readLayoutEpoch`), and does its work.
 * 4. The store records the work as done (`recordEpochDone`), unless the cluster has left the phase meanwhile.
 */
export class StorePhaseRunner {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #hadRowsAtStart: boolean;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#hadRowsAtStart = context.store.sequence > 0;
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
    // Save the layout before any work. Otherwise a restart could take this store back to a phase that the other stores
    // have left.
    if ((running?.epoch ?? 0) < catalog.layout.epoch) this.#collaborators.saveChosenLayout();
  }

  /** The running layout, if this node has work to do in its current phase. */
  #layoutWithWorkDue(): RunningLayout | undefined {
    const { catalog, store } = this.#context;
    const running = catalog.layout.savedRunningLayout;
    if (!running || running.epoch !== catalog.layout.epoch) return undefined;
    // Another node of this store has begun a later phase. Wait until this node learns of that phase too.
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
    // A promise from `waitUntilWritable` means that the store may not write yet. The work waits too, because the disk
    // may still prove to be an old snapshot that lacks writes.
    if (waitUntilWritable()) return;
    // A store that is added with a used disk first needs a new id.
    if (mustRejoin(this.#context, running, this.#hadRowsAtStart)) {
      rejoin(this.#context, this.#collaborators.identity, running);
      return;
    }
    if (epochBefore !== running.epoch) {
      // A store that has missed a layout bootstraps again. From now on, layout changes copy the keys that it gains.
      await bootstrap.recordRunningLayout();
      await recordEpoch(store, running.epoch);
    }
    if ((await this.#collaborators.workByPhase[running.phase]?.(running)) === false) return;
    if (this.#context.catalog.layout.epoch === running.epoch) await recordEpochDone(store, running.epoch);
  }
}
