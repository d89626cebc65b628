import {
  buildLayoutDefinition,
  type LayoutDefinition,
  withChangeStarted,
} from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, namespaceFromDefinition } from '@meridian/core/cluster/definitions/namespace-definition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { expect, it, vi } from 'vitest';
import { xxh3Hashes as hashes } from '../../adapters/system/xxh3-hashes.ts';
import { layoutOf } from '../cluster.testing.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { buildClusterFileChecks } from './offline-change.ts';

const [BEFORE, AFTER] = [layoutOf({ us: 1, eu: 1 }), layoutOf({ us: 1, eu: 1, ap: 1 })];
const AGREED = buildLayoutDefinition(BEFORE, undefined);

it.each<[string, LayoutDefinition, string[][]]>([
  ['in the cluster file records a loss', AGREED, [['eu-1']]],
  [
    'online records none, because its plan has checked it',
    withChangeStarted(AGREED, BEFORE.regions, AFTER.regions),
    [],
  ],
])("while a namespace's only store is retired, a layout change %s", async (_name, latest, lostStores) => {
  const namespace = namespaceFromDefinition('shop', { ...DEFAULT_DEFINITION, placement: { eu: 1 } });
  const catalog = {
    layout: { latest, isRetiredAndAway: (store: string) => store === 'eu-1' },
    retainedNamespaces: () => [namespace],
  };
  const placement = new PlacementTable(AFTER, hashes.text);
  const learn = vi.fn();
  const losses = { buildLoss: (stores: readonly string[]) => ({ stores }), learn };
  await buildClusterFileChecks(stub({ catalog, hashes, placement, losses, log: SILENT_LOG })).recordStrandedKeys();
  expect(learn.mock.calls.map(([[loss]]) => loss.stores)).toEqual(lostStores);
});

const ONLY_US = layoutOf({ us: 1 });

/** The checks of a cluster file, for a store of the cluster `recorded` in which only eu-1 holds a namespace. */
function checksOf(file: typeof BEFORE, recorded: string | undefined) {
  const namespace = namespaceFromDefinition('shop', { ...DEFAULT_DEFINITION, placement: { eu: 1 } });
  const catalog = { layout: { latest: AGREED, isRetiredAndAway: () => false }, retainedNamespaces: () => [namespace] };
  const losses = { buildLoss: () => ({}), learn: vi.fn() };
  const [placement, store] = [new PlacementTable(file, hashes.text), { metadataEntry: () => recorded }];
  return {
    ...buildClusterFileChecks(stub({ catalog, hashes, placement, losses, store, log: SILENT_LOG })),
    learn: losses.learn,
  };
}

it.each([
  ['omits the only replica', 1, ONLY_US, ONLY_US.cluster],
  ['omits it, for a store that has recorded no cluster,', 1, ONLY_US, undefined],
  ['omits it, and renames a cluster of several nodes,', 1, layoutOf({ us: 2 }), 'former'],
  ['only adds a store', 0, AFTER, AFTER.cluster],
])('a cluster file that %s records %i losses', async (_name, count, file, recorded) => {
  const checks = checksOf(file, recorded);
  expect(() => checks.rejectStrandingFile()).not.toThrow();
  await checks.recordStrandedKeys();
  expect(checks.learn).toHaveBeenCalledTimes(count);
});

it("rejects a cluster file that renames a namespace's only region", () => {
  const regions = BEFORE.regions.map((region) => ({ ...region, name: region.name.replace('eu', 'europe') as never }));
  expect(() => checksOf({ ...BEFORE, regions }, undefined).rejectStrandingFile()).toThrow('without replicas: shop');
});
