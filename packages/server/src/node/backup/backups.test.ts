import { plainKeyOf } from '@meridian/core/ids';
import { BACKUP } from '@meridian/core/wire/calls';
import { REQUEST } from '@meridian/core/wire/messages';
import { BACKUPS_SINCE, MERGING_SINCE } from '@meridian/core/wire/protocol';
import { expect, it } from 'vitest';
import { isWhole, pointAt } from '../../backup/restore-point.ts';
import { onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import { listBackup } from './listing.ts';
import { segmentRows } from './segment.ts';

it('asks only nodes that know of backups how far they are', () =>
  onCluster(
    THREE_REGIONS,
    async (cluster) => {
      const asked = new Set<string>();
      cluster.passes = (_from, to, message) => {
        if (message[0] === REQUEST && message[4][0] === BACKUP) asked.add(to);
        return true;
      };
      const { stores, missing } = await cluster.node('us-1').service.backups.status(optionsOf());
      expect([...asked]).toEqual(['ap-1']);
      expect([stores.map(({ store }) => store), missing]).toEqual([['ap-1', 'us-1'], ['eu-1']]);
    },
    (cluster) => {
      cluster.member('eu-1').protocol = BACKUPS_SINCE - 1;
    },
  ));

it('goes on in a format that release 0.3.0 refuses once the upgrade is finished, and not before', () =>
  onCluster(
    { us: 1 },
    async (cluster) => {
      cluster.crash('us-1');
      cluster.member('us-1').protocol = MERGING_SINCE;
      await cluster.start('us-1');
      const { service } = cluster.node('us-1');
      const formatsAfterBackup = async () => {
        await cluster.put('us-1', 'key', 'a value');
        await service.backups.start({ target: 'file:///backups' }, optionsOf());
        await cluster.settle();
        return [...new Set([...cluster.simulated.backups.objects.values()].map((bytes) => bytes[0]))];
      };
      expect(await formatsAfterBackup()).toEqual([1]);
      await service.upgrade.finish(optionsOf());
      expect(await formatsAfterBackup()).toEqual([1, 2]);
    },
    (cluster) => {
      cluster.member('us-1').protocol = MERGING_SINCE - 1;
    },
  ));

it('begins again if a copy by key was cut off, and then gets further with each attempt', () =>
  onCluster({ us: 1 }, async (cluster) => {
    // The last keys have the first sequences.
    const keys = Array.from({ length: 60 }, (_none, at) => `key-${99 - at}`);
    for (const key of keys) await cluster.put('us-1', key, 'a value');
    const target = cluster.simulated.backups;
    const kinds: string[] = [];
    while (!kinds.includes('end')) {
      let left = 2;
      target.onWrite = async (name, _bytes, store) => {
        if (left-- <= 0) throw new Error('the target is full');
        kinds.push(name.slice(name.lastIndexOf('-') + 1));
        store();
      };
      await cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
      await cluster.settle();
      expect(kinds.length).toBeLessThan(20);
    }
    expect(kinds.join()).toMatch(/^keys,keys,(part,){2,}end$/);
    const [point] = pointAt((await listBackup(target)).segments, Number.MAX_SAFE_INTEGER);
    expect(point && isWhole(point)).toBe(true);
    expect(point?.segments.filter(({ isByKey }) => isByKey)).toEqual([]);
    const rows = point?.segments.flatMap(({ object }) => [
      ...segmentRows(target.objects.get(object.name) as Uint8Array),
    ]);
    expect(rows?.map(({ key }) => plainKeyOf(key))).toEqual(expect.arrayContaining(keys));
  }));

it('begins again if the target is emptied during a copy', () =>
  onCluster({ us: 1 }, async (cluster) => {
    for (let at = 0; at < 60; at++) await cluster.put('us-1', `key-${at}`, 'a value');
    const target = cluster.simulated.backups;
    let written = 0;
    target.onWrite = async (_name, _bytes, store) => {
      if (++written === 3) target.objects.clear();
      store();
    };
    await cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
    await cluster.settle();
    expect(written).toBeGreaterThan(3);
    expect(pointAt((await listBackup(target)).segments, Number.MAX_SAFE_INTEGER).map(isWhole)).toEqual([true]);
  }));
