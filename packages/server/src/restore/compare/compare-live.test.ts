import { Readable } from 'node:stream';
import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { LiveKey } from '../contract/live-key.ts';
import type { RestorePlan } from '../plan/restore-plan.ts';
import { observerOf } from '../segments.testing.ts';
import { compareWithLiveCluster } from './compare-live.ts';
import type { RunningCluster } from './running-cluster.ts';

const [COPIED_MS, NOW_MS] = [1_000, 5_000];

/** Compares an empty backup with a cluster that has this key, and no store that could explain it. */
function compare(live: LiveKey, namespaceId = async () => 'shop.1') {
  const rows = { hasDefinition: async () => false, layout: async () => undefined, storePoints: [], atMs: COPIED_MS };
  const cluster: RunningCluster = {
    nowMs: () => NOW_MS,
    namespaceNames: async () => ['shop'],
    namespaceId,
    list: () => Readable.from([live]),
    stores: async () => new Map(),
    layoutVersion: async () => 1,
    replicasOf: async () => [],
  };
  return compareWithLiveCluster(stub<RestorePlan>({ namespaces: [], rows }), cluster, observerOf());
}

it.each([
  [COPIED_MS + 1, null, 'changed'],
  [COPIED_MS, null, 'undecided'],
  [COPIED_MS, NOW_MS + 60_000, 'changed'],
  [COPIED_MS, NOW_MS + 60_001, 'undecided'],
])('a key that the backup lacks, written at %i and ending at %s, is %s', async (writtenMs, expiresAtMs, finding) => {
  const { namespaces } = await compare({ key: 'a', writtenMs, values: [{ value: 1, expiresAtMs }] });
  expect(namespaces).toMatchObject([{ counts: { [finding]: 1 } }]);
});

it('does not judge a namespace that is replaced during the comparison', async () => {
  const ids = vi
    .fn(async () => 'shop.2')
    .mockResolvedValueOnce('shop.1')
    .mockResolvedValueOnce('shop.1');
  expect(await compare({ key: 'a', writtenMs: 0, values: [] }, ids)).toEqual({ namespaces: [], notCompared: ['shop'] });
});
