import { KnownLayout } from '@meridian/core/cluster/definitions/known-layout';
import { buildLayoutDefinition, type LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { expect, it } from 'vitest';
import { codeOf, layoutOf, optionsOf } from '../../cluster.testing.ts';
import { recordedLog } from '../../recorded-log.testing.ts';
import { LayoutChanges } from './layout-changes.ts';

const FILE = layoutOf({ us: 1, eu: 1 });
const ONLY_US = FILE.regions.slice(0, 1);
const SHOP = { id: 'shop.1', name: 'shop', placement: 'all' } as Namespace;

/** The coordinator at eu-1. Both stores finish each phase at once, unless `us` says otherwise. */
function coordinator() {
  const layout = new KnownLayout();
  layout.recordSaved(buildLayoutDefinition(FILE));
  const us = { isLive: true, isDone: true, phasesBehind: 0 };
  let nowMs = 0;
  const context = {
    self: { node: 'eu-1', store: 'eu-1' },
    log: recordedLog(),
    clock: { monotonicMs: () => nowMs },
    store: { metadataEntry: () => String(layout.epoch) },
    catalog: { layout, all: () => [], retainedNamespaces: () => [] },
    incompleteStores: { ids: () => [] },
    placement: { layout: FILE, allStores: () => FILE.regions.flatMap(({ stores }) => stores) },
    peers: {
      all: () => [],
      isLive: () => us.isLive,
      nodesOf: () => [{ layoutProgress: { isDone: us.isDone, epoch: layout.epoch - us.phasesBehind } }],
    },
  };
  const agreement = {
    ensureAgreedLayout: async () => layout.latest,
    change: async (_options: unknown, next: (found?: LayoutDefinition) => LayoutDefinition) =>
      layout.recordSaved(next(layout.latest)),
  };
  const changes = new LayoutChanges(context as never, agreement as never);
  const phaseAfterTicks = async (ticks: number) => {
    for (let tick = 0; tick < ticks; tick++) {
      nowMs += 1_000;
      changes.job.onTick();
      await new Promise(setImmediate);
    }
    return changes.progress().phase;
  };
  const apply = () => changes.apply(ONLY_US, layout.latest?.version ?? 0, optionsOf());
  const move = () => changes.move([SHOP], { us: 1 }, optionsOf());
  return { changes, us, apply, move, phaseAfterTicks };
}

it.each(['apply', 'move'] as const)(
  'rejects a request to %s while a store is down, or another change is under way',
  async (call) => {
    const { us, [call]: start } = coordinator();
    us.isLive = false;
    await expect(start()).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT', figures: { stores: ['us-1'] } });
    us.isLive = true;
    await start();
    expect(await codeOf(start())).toBe('LAYOUT_CONFLICT');
  },
);

it.each([{ isLive: false }, { isDone: false }, { phasesBehind: 1 }])(
  'begins no further phase beside a store with %j',
  async (trouble) => {
    const { us, apply, phaseAfterTicks } = coordinator();
    await apply();
    Object.assign(us, trouble);
    expect(await phaseAfterTicks(1)).toBe('announced');
  },
);

it('stands still while it is paused', async () => {
  const { changes, apply, phaseAfterTicks } = coordinator();
  await apply();
  await changes.pauseResumeOrCancel('pause', optionsOf());
  expect(await phaseAfterTicks(1)).toBe('announced');
  await changes.pauseResumeOrCancel('resume', optionsOf());
  expect(await phaseAfterTicks(1)).toBe('copying');
});

it('rejects a cancellation once the old replicas delete their data', async () => {
  const { changes, apply, phaseAfterTicks } = coordinator();
  await apply();
  expect(await phaseAfterTicks(5)).toBe('cleaning');
  await expect(changes.pauseResumeOrCancel('cancel', optionsOf())).rejects.toThrow('almost done');
});
