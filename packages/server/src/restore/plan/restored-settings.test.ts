import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { expect, it } from 'vitest';
import type { BackupNamespace } from '../merge/merged-rows.ts';
import { fitPlacementToCluster, newRegions, restoredSettings } from './restored-settings.ts';

const REGIONS = new Map([
  ['us', 1],
  ['ap', 2],
]);

it.each<[Placement, Placement, string[]]>([
  ['all', 'all', []],
  [{ us: 2, ap: 2 }, { us: 1, ap: 2 }, []],
  [{ us: 1, eu: 1 }, { us: 1 }, []],
  [{ eu: 1, us: 0 }, 'all', ['us', 'ap']],
])('fits the placement %j to a cluster as %j, which takes its data to the new regions %j', (before, after, regions) => {
  expect(fitPlacementToCluster(before, REGIONS)).toEqual(after);
  expect(newRegions(before, after, REGIONS)).toEqual(regions);
});

it.each([true, false, undefined])('restores atomicOnly: %s', (atomicOnly) => {
  const inBackup = { definition: { ...DEFAULT_DEFINITION, atomicOnly } } as BackupNamespace;
  expect(restoredSettings({ from: inBackup, placement: 'all' }, REGIONS).atomicOnly).toBe(atomicOnly);
});

it.each([
  [
    { conflict: 'lww', ledgerKeepSeconds: 5, defaultTtlSeconds: 6 },
    { conflict: 'lww', ledger: { keepSeconds: 5 }, defaultTtl: 6 },
  ],
  [
    { quotaBytes: 7, keepDeletedSeconds: 8, partitionBy: ':' },
    { quotaBytes: 7, keepDeletedSeconds: 8, partitionBy: ':' },
  ],
  [
    { lastGeneration: 4, versionBase: 9 },
    { formerGeneration: 4, formerVersionBase: 9 },
  ],
  [
    { mode: 'strong', localReads: ['eu', 'mars'] },
    { mode: 'strong', localReads: ['eu'] },
  ],
  [{ mode: 'strong', localReads: 'home' }, { localReads: 'home' }],
  [{ mode: 'strong', localReads: ['mars'] }, { localReads: 'none' }],
])('restores the settings %j', (had: object, restored) => {
  const namespace = { name: 'shop', id: namespaceIdFor('shop', 1), definition: { ...DEFAULT_DEFINITION, ...had } };
  expect(restoredSettings({ from: namespace, placement: { eu: 1 } }, new Map([['eu', 1]]))).toMatchObject({
    ...restored,
    placement: { eu: 1 },
  });
});
