import { definitionOf, type LayoutDefinition, withChange } from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, namespaceOf } from '@meridian/core/cluster/definitions/namespace-definition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { expect, it, vi } from 'vitest';
import { xxh3Hashes as hashes } from '../../adapters/system/xxh3-hashes.ts';
import { layoutOf } from '../cluster.testing.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { fileChecks } from './offline-change.ts';

const [BEFORE, AFTER] = [layoutOf({ us: 1, eu: 1 }), layoutOf({ us: 1, eu: 1, ap: 1 })];
const AGREED = definitionOf(BEFORE, undefined);

it.each<[string, LayoutDefinition, string[][]]>([
  ['in the cluster file records a loss', AGREED, [['eu-1']]],
  ['online records none, because its plan has checked it', withChange(AGREED, BEFORE.regions, AFTER.regions), []],
])("while a namespace's only store is retired, a layout change %s", async (_name, latest, lostStores) => {
  const namespace = namespaceOf('shop', { ...DEFAULT_DEFINITION, placement: { eu: 1 } });
  const catalog = {
    layout: { latest, isRetiredAndAway: (store: string) => store === 'eu-1' },
    held: () => [namespace],
  };
  const placement = new PlacementTable(AFTER, hashes.text);
  const learn = vi.fn();
  const losses = { describe: (stores: readonly string[]) => ({ stores }), learn };
  await fileChecks(stub({ catalog, hashes, placement, losses, log: SILENT_LOG })).recordStrandedKeys();
  expect(learn.mock.calls.map(([[loss]]) => loss.stores)).toEqual(lostStores);
});
