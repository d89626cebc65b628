import type { StoreName } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { SILENT_LOG, storedKey, stub } from '../context.testing.ts';
import { onStore } from '../store.testing.ts';
import { Losses } from './losses.ts';

const LOST = { replicas: 'abc', epoch: 1, isChanging: false, versionBase: 0 };

it.each<[string, Partial<typeof LOST>, boolean]>([
  ['is rejected if they were its majority', {}, true],
  ['is served if they were not', { replicas: 'acd' }, false],
  ['is rejected if it may have moved since', { replicas: 'acd', epoch: 2 }, true],
  ['is rejected while it may be moving', { replicas: 'acd', isChanging: true }, true],
  ['is served once the loss is accepted', { versionBase: Number.MAX_SAFE_INTEGER }, false],
])('after the loss of two stores and a restart, a strong key %s', (_name, given, isRejected) =>
  onStore(async ({ store, clock }) => {
    const start = ({ replicas, versionBase, ...layout }: typeof LOST) =>
      new Losses(
        stub({
          store,
          clusterClock: clock,
          log: SILENT_LOG,
          catalog: {
            layout,
            byId: () => ({ versionBase }),
            replicas: () => replicas.split('').map((name) => ({ store: name })),
          },
        }),
      );
    await start(LOST).recordDetectedLoss(['a', 'b'] as StoreName[], [namespaceIdFor('default', 1)]);
    const losses = start({ ...LOST, ...given });
    expect([storedKey('a'), storedKey('a', 'other')].map((key) => losses.openLossFor(key) !== undefined)).toEqual([
      isRejected,
      false,
    ]);
  }),
);
