import type { StoreId } from '@meridian/core/base/ids';
import { vector } from '@meridian/core/record/entries/record.testing';
import type { Checkpoint } from '@meridian/core/replication/watch/checkpoint';
import type { SourceOffset } from '@meridian/core/replication/watch/offset';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { Moves } from './moves.ts';
import type { Detours, NamespaceView } from './views.ts';

/** Nearest first. */
const STORES = ['us', 'eu', 'ap'];
const USUAL = {
  /** The store that the watcher has read so far. */
  source: 'ap',
  /** The stores to which its watermark lets it move. */
  reaches: STORES,
  isFromOtherNode: false,
  isSourceGone: false,
  mode: 'eventual',
  hasDetours: true,
  isMembershipStable: true,
  silent: [] as string[],
  withoutWatermark: [] as string[],
};

async function nextSource(situation: Partial<typeof USUAL>): Promise<string> {
  const { source, reaches, mode, isMembershipStable, silent, withoutWatermark, ...is } = { ...USUAL, ...situation };
  const basis = (id: string) => ({ assignment: STORES.indexOf(id), ids: [], epoch: 1 });
  const reading = (id = 'us') => ({
    view: stub<NamespaceView>({
      ...basis(id),
      definition: { mode },
      sources: [id],
      minEpochToKeepOffsets: 0,
      isIncomplete: () => false,
    }),
  });
  const sequences = (ids: readonly string[]) => vector(Object.fromEntries(ids.map((id) => [id, 1])));
  const usableStores = STORES.filter((id) => !is.isSourceGone || id !== source);
  const detours = stub<Detours>({ usableStores, isMembershipStable });
  const moves = new Moves(
    stub({
      nearestView: () => reading(),
      allowedDetours: () => (is.hasDetours ? detours : undefined),
      viewKeepingSources: ({ sources }) => (is.isSourceGone ? undefined : reading(sources[0])),
      viewAvoidingStores: (_name, _scope, avoided) =>
        reading(usableStores.find((id) => !avoided.includes(id as StoreId))),
    }),
    stub({
      fetch: async (_view, id) =>
        silent.includes(id)
          ? undefined
          : { watermark: sequences(withoutWatermark.includes(id) ? [] : usableStores.filter((other) => other !== id)) },
    }),
  );
  const checkpoint = stub<Checkpoint>({
    ...basis(source),
    offsets: new Map([[source as StoreId, stub<SourceOffset>({})]]),
    watermark: { sequences: sequences(reaches) },
  });
  for (;;) {
    const next = moves.chooseNextView(
      'shop',
      stub({}),
      checkpoint,
      is.isFromOtherNode ? undefined : reading(source).view,
    );
    if (!(next instanceof Promise)) return next.view.sources.join();
    await next;
  }
}

const GONE = { isSourceGone: true };
const ARRIVING = { isFromOtherNode: true, mode: 'strong', isMembershipStable: false };

it.each<[string, Partial<typeof USUAL>, string]>([
  ['moves back to the nearest store in calm times', {}, 'us'],
  ['stays while stores come and go', { isMembershipStable: false }, 'ap'],
  ['reads the nearest store once detours are over', { isMembershipStable: false, hasDetours: false }, 'us'],
  ['stays rather than be reset', { reaches: [] }, 'ap'],
  ['stays if the nearest store has no watermark', { withoutWatermark: ['us'] }, 'ap'],
  ['stays if the nearest store does not respond', { silent: ['us'] }, 'ap'],
  ['leaves a lost source for the nearest store, even in unsteady times', { ...GONE, isMembershipStable: false }, 'us'],
  ['leaves a lost source for a store with a watermark', { ...GONE, withoutWatermark: ['us'] }, 'eu'],
  ['prefers a restarted store to a silent one', { ...GONE, silent: ['us'], withoutWatermark: ['eu'] }, 'eu'],
  ['takes no detour that would reset it', { ...GONE, withoutWatermark: ['us'], reaches: ['us'] }, 'us'],
  ['is reset at the nearest store', { ...GONE, withoutWatermark: ['us'], reaches: ['eu'] }, 'us'],
  ['from another node keeps the source of its cursor rather than be reset', { ...ARRIVING, reaches: [] }, 'ap'],
  ['from another node moves if it can', ARRIVING, 'us'],
  ['from another node is reset in an eventual namespace', { ...ARRIVING, reaches: [], mode: 'eventual' }, 'us'],
  ['from another node is reset if its source is gone', { ...ARRIVING, ...GONE, reaches: [] }, 'us'],
])('a watcher %s', async (_title, situation, expected) => {
  expect(await nextSource(situation)).toBe(expected);
});
