import { NO_SEQUENCE, plainKeyOf } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { keyRow, namespaceRow } from '../../restore/segments.testing.ts';
import { stub } from '../store/context.testing.ts';
import { newMetrics } from '../store/context.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { type CopyOptions, copyStore } from './copy-store.ts';
import { listBackup } from './listing.ts';
import { type BackupRow, segmentRows } from './segment.ts';

const HOUR_MS = 3_600_000;
const PLACEMENTS = new Map([
  ['here.1', { us: 1, eu: 0 }],
  ['private.1', { us: 0, eu: 1 }],
]);

/** A store without a node, and the target to which it is copied. */
function sceneOf({ store, clock }: StoreAlone) {
  const target = new SimulatedTarget();
  const layout = { epoch: 0, isChanging: false };
  const removed = { upTo: 0 };
  const context = stub<Parameters<typeof copyStore>[0]>({
    store,
    clock,
    clusterClock: clock,
    metrics: newMetrics(),
    lostKeys: { hasAny: false },
    localStore: { removedFrom: () => removed },
    catalog: {
      layout,
      held: () => [{ id: 'here.1' }],
      byId: (id) => (PLACEMENTS.has(id) ? { placement: PLACEMENTS.get(id)! } : 'dropped'),
    },
  });
  const copy = async (options: Partial<CopyOptions> = {}) => {
    const { end } = await copyStore(context, target, {
      last: undefined,
      progress: { upTo: NO_SEQUENCE, records: 0, bytes: 0, share: 0 },
      onCovered: () => {},
      onTransacted: () => {},
      onRead: undefined,
      bytesPerSecond: undefined,
      limits: { segmentBytes: 1_000, page: { rowsMax: 100, bytesMax: 1_000 } },
      ensureGoingOn: () => {},
      ...options,
    });
    return end;
  };
  const write = (...writes: BackupRow[]) =>
    store.update(
      writes.map(({ key }) => key),
      () => ({ writes, result: undefined }),
    );
  return { store, clock, target, layout, removed, copy, write };
}

type Scene = ReturnType<typeof sceneOf>;
const onScene = (play: (scene: Scene) => Promise<void>) => onStore((alone) => play(sceneOf(alone)));

describe('the copy of a store', () => {
  it('takes to a region only the definitions, and the namespaces that have replicas there', () =>
    onScene(async ({ write, copy, target }) => {
      await write(
        namespaceRow('private'),
        keyRow('here', 'allowed'),
        keyRow('private', 'secret'),
        keyRow('gone', 'dropped'),
      );
      await copy({ region: 'us' });
      const rows = (await listBackup(target)).segments.flatMap(({ object }) => [
        ...segmentRows(target.objects.get(object.name)!),
      ]);
      expect(rows.map(({ key }) => plainKeyOf(key))).toEqual(['private', 'allowed']);
    }));

  it.each<[string, string, (scene: Scene) => unknown]>([
    ['goes on', 'it is almost a week old', ({ clock }) => Object.assign(clock, { offsetMs: 167 * HOUR_MS })],
    ['begins again', 'it is over a week old', ({ clock }) => Object.assign(clock, { offsetMs: 169 * HOUR_MS })],
    ['goes on', 'the layout is changing', ({ layout }) => Object.assign(layout, { epoch: 1, isChanging: true })],
    ['begins again', 'the layout has changed', ({ layout }) => Object.assign(layout, { epoch: 1 })],
    ['goes on', 'a row that it has was removed', ({ removed }) => Object.assign(removed, { upTo: 1 })],
    ['begins again', 'a row that it lacks was removed', ({ removed }) => Object.assign(removed, { upTo: 2 })],
    ['begins again', 'the store has a new id', ({ store }) => store.renewId()],
    ['begins again', 'the target was emptied', ({ target }) => target.objects.clear()],
  ])('%s if %s', (expected, _name, change) =>
    onScene(async (scene) => {
      await scene.write(keyRow('here', 'a'));
      const last = await scene.copy();
      await scene.write(keyRow('here', 'b'));
      await change(scene);
      expect((await scene.copy({ last })).after === 0 ? 'begins again' : 'goes on').toBe(expected);
    }),
  );

  it('begins again for another region, under a higher number although the clock went back', () =>
    onScene(async ({ copy, clock }) => {
      const first = await copy({ region: 'us' });
      clock.offsetMs = -HOUR_MS;
      expect((await copy({ region: 'eu' })).copy).toBeGreaterThan(first.copy);
    }));

  it('shows once an hour that an idle store is still backed up', () =>
    onScene(async ({ copy, clock, target }) => {
      const last = await copy();
      for (const [hours, objects] of [
        [0.99, 1],
        [1, 2],
      ] as const) {
        clock.offsetMs = hours * HOUR_MS;
        await copy({ last });
        expect(target.objects.size).toBe(objects);
      }
    }));

  it('keeps to its limit of bytes per second', () =>
    onScene(async ({ write, copy, clock }) => {
      await write(keyRow('here', 'a'.repeat(500)));
      await copy({ bytesPerSecond: 100 });
      expect(clock.monotonicMs()).toBeGreaterThan(10_000);
      expect(clock.monotonicMs()).toBeLessThan(12_000);
    }));

  it('writes nothing under an id that the store has given up meanwhile', () =>
    onScene(async ({ store, copy, target }) => {
      await expect(copy({ onRead: () => store.renewId().then(() => undefined) })).rejects.toThrow('new id');
      expect(target.objects.size).toBe(0);
    }));
});
