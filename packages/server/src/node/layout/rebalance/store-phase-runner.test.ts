import { expect, it } from 'vitest';
import { recordedLog } from '../../recorded-log.testing.ts';
import { PING_MS } from '../../runtime/limits.ts';
import { layoutProgress, readLayoutEpoch, recordEpoch } from '../../store/metadata/layout-metadata.ts';
import { onStore } from '../../store/store.testing.ts';
import { StorePhaseRunner } from './store-phase-runner.ts';

const USUAL = { savedEpoch: 2, notedBefore: 1, isBlocked: false, isOwner: true, canFinish: true, epochAfterWork: 2 };

it.each([
  ['records the phase, works once, and reports that it is done', {}, ['work in 2', 'done']],
  ['is not done while its work cannot finish', { canFinish: false }, ['work in 2']],
  ['is not done if the phase has changed meanwhile', { epochAfterWork: 3 }, ['work in 2']],
  ['first saves a layout that it has only received', { savedEpoch: 1 }, ['save', 'save']],
  ['waits while its disk may be an old copy', { isBlocked: true }, []],
  ['leaves the work to the node that owns it', { isOwner: false }, []],
  ['does not go back behind another of its nodes', { notedBefore: 3 }, []],
])('a store %s', (_title, changes, expected) =>
  onStore(async ({ store, clock, time }) => {
    const { savedEpoch, notedBefore, isBlocked, isOwner, canFinish, epochAfterWork } = { ...USUAL, ...changes };
    const events: string[] = [];
    const layout = { epoch: 2, savedRunningLayout: { epoch: savedEpoch, phase: 'copying', since: 1 } };
    const copying = async () => {
      events.push(`work in ${readLayoutEpoch(store)}`);
      layout.epoch = epochAfterWork;
      return canFinish;
    };
    const steps = new StorePhaseRunner(
      {
        store,
        clock,
        log: recordedLog(),
        catalog: { layout },
        bootstrap: { recordRunningLayout() {} },
        waitUntilWritable: () => isBlocked,
      } as never,
      {
        workByPhase: { copying },
        linkOwner: { isTaskAssignedHere: () => isOwner },
        saveChosenLayout: () => events.push('save'),
      } as never,
    );
    await recordEpoch(store, notedBefore);
    steps.job.onTick();
    steps.job.onTick();
    await time.sleep(PING_MS);
    if (layoutProgress(store, 2).isDone) events.push('done');
    expect(events).toEqual(expected);
  }),
);
