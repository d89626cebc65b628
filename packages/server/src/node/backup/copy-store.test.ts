import { NO_SEQUENCE, plainKeyOf } from '@meridian/core/base/ids';
import { segmentName } from '@meridian/core/protocol/backup-names';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { describe, expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { keyRow, namespaceRow } from '../../restore/segments.testing.ts';
import { stub } from '../store/context.testing.ts';
import { newMetrics } from '../store/context.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { findForkedChains } from './copy-sidecars.ts';
import { type CopyOptions, copyStore } from './copy-store.ts';
import { CutBuffer } from './cut-buffer.ts';
import { groupByChain, listBackup } from './listing.ts';
import { CommitThrottle } from './pace.ts';
import { type BackupRow, decodeSegmentRows } from './segment.ts';

const HOUR_MS = 3_600_000;
const PLACEMENTS = new Map([
  ['here.1', { us: 1, eu: 0 }],
  ['private.1', { us: 0, eu: 1 }],
]);

/** A store without a node, and the target to which it is copied. */
function sceneOf(alone: StoreAlone, target = new SimulatedTarget()) {
  const { store, clock } = alone;
  const layout = { epoch: 0, isChanging: false };
  const removed = { upTo: 0 };
  const cluster = { madeBy: PROTOCOL_VERSION };
  const lostKeys = { hasAny: false };
  const namespaces = new Map<string, Record<string, unknown>>(
    [...PLACEMENTS].map(([id, placement]) => [id, { id, name: id, placement }]),
  );
  const context = stub<Parameters<typeof copyStore>[0]>({
    store,
    clock,
    clusterClock: clock,
    upgrade: { knowsNoStoreOlderThan: (version) => cluster.madeBy >= version },
    metrics: newMetrics(),
    lostKeys,
    localStore: { removalSummaryOf: () => removed },
    catalog: {
      layout,
      retainedNamespaces: () => [...namespaces.values()],
      byId: (id) => namespaces.get(id) ?? 'dropped',
      get: (name) => [...namespaces.values()].findLast((namespace) => namespace.name === name),
    },
  });
  const copy = async (options: Partial<CopyOptions> = {}) => {
    const { end } = await copyStore(context, target, {
      targetName: 'main',
      lastSegment: undefined,
      progress: { upTo: NO_SEQUENCE, records: 0, bytes: 0, share: 0 },
      throttle: new CommitThrottle(context),
      hurryAfterMs: 0,
      isTargetFailing: false,
      onUploaded: () => {},
      onLatestBackupTime: () => {},
      onTransacted: () => {},
      cutBuffer: new CutBuffer(),
      bytesPerSecond: undefined,
      limits: { segmentBytes: 1_000, page: { rowsMax: 100, bytesMax: 1_000 } },
      ensureMayContinue: () => {},
      ...options,
    });
    return end;
  };
  const write = (...writes: BackupRow[]) =>
    store.update(
      writes.map(({ key }) => key),
      () => ({ writes, result: undefined }),
    );
  const writeMany = (prefix: string, count: number) =>
    write(...Array.from({ length: count }, (_none, at) => keyRow('here', `${prefix}${999 - at}`)));
  /** Runs a copy of which the target takes only so many segments, and does not confirm the last. */
  const interrupt = async (segments: number) => {
    const { onWrite } = target;
    let left = segments;
    target.onWrite = async (_name, _bytes, keep) => {
      if (left > 0) keep();
      if (--left <= 0) throw new Error('no answer');
    };
    await expect(copy()).rejects.toThrow('no answer');
    target.onWrite = onWrite;
  };
  const copies = async () => groupByChain((await listBackup(target)).segments);
  /** The keys of the rows in the latest copy. */
  const keys = async () =>
    (await copies())
      .at(-1)!
      .flatMap(({ object }) =>
        [...decodeSegmentRows(target.objects.get(object.name)!)].map(({ key }) => plainKeyOf(key)),
      );
  return {
    ...alone,
    target,
    layout,
    removed,
    cluster,
    lostKeys,
    namespaces,
    copy,
    write,
    writeMany,
    interrupt,
    copies,
    keys,
  };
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
        ...decodeSegmentRows(target.objects.get(object.name)!),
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
      const lastSegment = await scene.copy();
      await scene.write(keyRow('here', 'b'));
      await change(scene);
      expect((await scene.copy({ lastSegment })).after === 0 ? 'begins again' : 'goes on').toBe(expected);
    }),
  );

  it('does not begin while keys from corrupt files are missing', () =>
    onScene(async ({ copy, lostKeys, target }) => {
      lostKeys.hasAny = true;
      await expect(copy()).rejects.toThrow('have not been recovered');
      expect(target.objects.size).toBe(0);
    }));

  it.each(['check', 'ensureLogEntry'] as const)('begins again if a clone is found in it during the step "%s"', (step) =>
    onScene(async ({ write, copy }) => {
      await write(keyRow('here', 'a'));
      const lastSegment = await copy();
      if (step === 'ensureLogEntry') await write(keyRow('here', 'b'));
      let taken: number | undefined;
      const writers = {
        check: async () => {},
        ensureLogEntry: async () => {},
        [step]: async () => {
          taken = lastSegment.copy;
        },
        onSegment: () => {},
        wasUsedByRival: (one: { copy: number }) => one.copy === taken,
      };
      expect((await copy({ lastSegment, writerWatch: stub(writers) })).copy).toBeGreaterThan(lastSegment.copy);
    }),
  );

  it('begins again for another region, under a higher number although the clock went back', () =>
    onScene(async ({ copy, clock }) => {
      const first = await copy({ region: 'us' });
      clock.offsetMs = -HOUR_MS;
      expect((await copy({ region: 'eu' })).copy).toBeGreaterThan(first.copy);
    }));

  it.each([
    ['its residency was changed before the copy began', 'here.1', { residencyChangedAtMs: 1 }],
    ['a resident namespace has taken its name', 'here.2', {}],
  ])('begins again without a namespace, once, when it learns that %s', (_case, id, change) =>
    onScene(async ({ namespaces, copy, write, copies, keys }) => {
      await write(keyRow('here', 'personal'));
      const lastSegment = await copy({ region: 'us' });
      namespaces.set(id, { id, name: 'here.1', placement: { us: 0, eu: 1 }, residency: ['eu'], ...change });
      await copy({ region: 'us', lastSegment: await copy({ region: 'us', lastSegment }) });
      await copy({ region: 'us' });
      expect(await copies()).toHaveLength(2);
      expect(await keys()).toEqual([]);
    }),
  );

  it('goes on when a namespace is created that excludes the target', () =>
    onScene(async ({ namespaces, copy, write, copies }) => {
      await write(keyRow('here', 'public'));
      const lastSegment = await copy({ region: 'us' });
      namespaces.set('new.1', { id: 'new.1', name: 'new', placement: { us: 0, eu: 1 }, residency: ['eu'] });
      await copy({ region: 'us', lastSegment });
      expect(await copies()).toHaveLength(1);
    }));

  it('shows once an hour that an idle store is still backed up', () =>
    onScene(async ({ copy, clock, target }) => {
      const lastSegment = await copy();
      for (const [hours, objects] of [
        [0.99, 1],
        [1, 2],
      ] as const) {
        clock.offsetMs = hours * HOUR_MS;
        await copy({ lastSegment });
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
      target.encode = (segment) => store.renewId().then(() => segment);
      await expect(copy()).rejects.toThrow("the store's id changed");
      expect(target.objects.size).toBe(0);
    }));
});

const onDisk = (scene: Scene, disk: Scene['disk']) =>
  sceneOf({ ...scene, disk, store: scene.open(disk) }, scene.target);

describe('a store continues only its own copy', () => {
  it.each([1, 2, 3])('and not one with 2 writes that its disk has lost, after %i other writes', (count) =>
    onScene(async (scene) => {
      await scene.copy();
      const older = onDisk(scene, scene.disk.copy());
      await scene.writeMany('undone', 2);
      await scene.copy();
      await older.writeMany('new', count);
      await older.copy();
      expect(await older.keys()).toEqual(['new997', 'new998', 'new999'].slice(-count));
    }),
  );

  it('and not one that an older disk has continued meanwhile', () =>
    onScene(async (scene) => {
      await scene.copy();
      const older = onDisk(scene, scene.disk.copy());
      await scene.writeMany('kept', 1);
      await scene.interrupt(0);
      await older.writeMany('undone', 1);
      await older.copy();
      await scene.copy();
      expect(await scene.keys()).toEqual(['kept999']);
    }));

  it('and not one to which a segment was added that it has not recorded', () =>
    onScene(async ({ copy, copies, target }) => {
      const last = await copy();
      await target.write(segmentName({ ...last, atMs: last.atMs + 1 }), Uint8Array.of(3));
      await copy();
      await copy();
      expect(await copies()).toHaveLength(2);
    }));

  it.each([0, 1])('also after many attempts that ended with %i segments uploaded', (segments) =>
    onScene(async (scene) => {
      await scene.copy();
      for (let attempt = 0; attempt < 10; attempt++) {
        await scene.writeMany(`key${attempt}-`, 1);
        await scene.interrupt(segments);
      }
      await onDisk(scene, scene.disk.copy()).copy();
      expect([(await scene.copies()).length, (await scene.keys()).length]).toEqual([1, 10]);
    }),
  );

  it('also after many copies to another target', () =>
    onScene(async (scene) => {
      await scene.copy();
      const other = sceneOf(scene);
      for (let count = 0; count < 50; count++) await other.copy({ targetName: 'other' });
      await scene.copy();
      expect(await scene.copies()).toHaveLength(1);
    }));

  it.each([{ isFull: true }, { failureShare: 1 }])('also on a disk with %o', (fault) =>
    onScene(async ({ copy, copies, disk, clock }) => {
      Object.assign(disk, fault);
      const lastSegment = await copy();
      clock.offsetMs = HOUR_MS;
      await copy(disk.isFull ? {} : { lastSegment });
      expect((await copies()).map(({ length }) => length)).toEqual([2]);
    }),
  );
});

describe('a target that ends otherwise than the store remembers', () => {
  it('gets the rows of a deleted last segment again', () =>
    onScene(async ({ copy, writeMany, target, keys }) => {
      await copy();
      await writeMany('key', 1);
      const lastSegment = await copy();
      target.objects.delete(segmentName(lastSegment));
      await copy({ lastSegment });
      expect(await keys()).toEqual(['key999']);
    }));

  it.each([
    ['a fork record', PROTOCOL_VERSION, false, 1],
    ['no fork record if release 0.6.0 may have written that end without recording it', 14, false, 0],
    ['a fork record in a cluster of 0.6.0 once the disk records its segments', 14, true, 1],
  ])('gets %s', (_what, madeBy, hasRecorded, forks) =>
    onScene(async (scene) => {
      if (hasRecorded) await scene.copy();
      const unaware = onDisk(scene, scene.disk.copy());
      unaware.cluster.madeBy = madeBy;
      await scene.writeMany('key', 1);
      await scene.copy();
      await unaware.copy();
      expect(findForkedChains(scene.store.id, await listBackup(scene.target))).toHaveLength(forks);
    }),
  );

  it('gets no fork record if failed attempts have made the store forget its end', () =>
    onScene(async ({ copy, interrupt, layout, clock, store, target }) => {
      await copy();
      layout.epoch = 1;
      for (clock.offsetMs = 1; clock.offsetMs < 10; clock.offsetMs++) await interrupt(0);
      await copy();
      expect(findForkedChains(store.id, await listBackup(target))).toEqual([]);
    }));
});

describe('an interrupted full copy', () => {
  it('copies no row twice, although a key was removed that had been deleted before it began', () =>
    onScene(async ({ writeMany, removed, interrupt, copy, copies, keys }) => {
      await writeMany('key', 200);
      for (const upTo of [198, 199, 200]) {
        removed.upTo = upTo;
        await interrupt(1);
      }
      await copy();
      expect([(await copies()).length, (await keys()).length, new Set(await keys()).size]).toEqual([1, 200, 200]);
    }));

  it('gets the keys that were written meanwhile, wherever they sort', () =>
    onScene(async ({ writeMany, interrupt, copy, keys }) => {
      await writeMany('key', 200);
      await interrupt(2);
      for (const prefix of ['a', 'z']) await writeMany(prefix, 1);
      await copy();
      expect(new Set(await keys()).size).toBe(202);
    }));

  it('begins again only once if all keys keep changing', () =>
    onScene(async ({ writeMany, removed, interrupt, copy, copies, keys }) => {
      for (let attempt = 0; attempt < 4; attempt++) {
        await writeMany('key', 200);
        if (attempt === 1) removed.upTo = 400;
        await interrupt(1);
      }
      await copy();
      expect([(await copies()).length, new Set(await keys()).size]).toEqual([2, 200]);
    }));

  it('begins again if it has missed a deletion', () =>
    onScene(async ({ writeMany, removed, interrupt, copy, copies }) => {
      await writeMany('key', 200);
      await interrupt(2);
      await writeMany('deleted', 1);
      removed.upTo = 201;
      await copy();
      expect(await copies()).toHaveLength(2);
    }));
});
