import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';
import { clusterConditionWarnings, lockWarnings } from './consequences.ts';

const AWAY = { kind: 'away', away: ['eu'], namespaces: ['shop'] };
const EARLIER = { kind: 'earlier-nodes', nodes: ['ap-1'] };
const KEYS = { kind: 'keys', prefix: '', replace: false } as const;
const shop = (mode: string, expiring = 0) => [
  { expiring, from: stub<BackupNamespace>({ name: 'shop', definition: { mode } }) },
];

it.each([
  [{ kind: 'namespace' }, 'eventual', [{ ...AWAY, isReplaced: true }]],
  [{ kind: 'namespace' }, 'strong', [AWAY, EARLIER]],
  [KEYS, 'eventual', [{ ...AWAY, isReplaced: false }, EARLIER]],
  [{ kind: 'copy' }, 'strong', [EARLIER]],
] as const)('a restore of %j in mode %s warns of what its clients will notice', (way, mode, warnings) => {
  expect(clusterConditionWarnings(way, shop(mode), { unreachable: ['eu'], olderReleaseNodes: ['ap-1'] })).toMatchObject(
    warnings,
  );
});

it.each([
  [{ kind: 'namespace' }, 'strong', 0, false, []],
  [{ kind: 'namespace' }, 'strong', 0, true, ['held']],
  [{ kind: 'namespace' }, 'strong', 0, 'unknown', ['held']],
  [{ kind: 'namespace' }, 'eventual', 1, true, []],
  [{ kind: 'copy' }, 'strong', 1, true, []],
  [KEYS, 'strong', 1, true, ['former']],
  [{ ...KEYS, replace: true }, 'strong', 1, true, ['held', 'former']],
] as const)(
  'a restore of %j in mode %s, with %i locks in the backup and live ones: %s, warns of %j',
  async (way, mode, expiring, isHeld, which) => {
    const cluster = {
      settingsOf: async () => ({ mode }),
      hasKeysWithTtl: () => (isHeld === 'unknown' ? Promise.reject(new Error('no quorum')) : Promise.resolve(isHeld)),
    };
    expect(await lockWarnings(way, shop(mode, expiring), cluster)).toMatchObject(which.map((one) => ({ which: one })));
  },
);
