import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';
import { lockWarnings, unreachableWarnings } from './consequences.ts';

const AWAY = { kind: 'away', away: ['eu'], namespaces: ['shop'] };
const KEYS = { kind: 'keys', prefix: '', replace: false } as const;
const shop = (mode: string, expiring = 0) => [
  { expiring, from: stub<BackupNamespace>({ name: 'shop', definition: { mode } }) },
];

it.each([
  [{ kind: 'namespace' }, [{ ...AWAY, isReplaced: true }]],
  [KEYS, [{ ...AWAY, isReplaced: false }]],
  [{ kind: 'copy' }, []],
] as const)('a restore of %j warns of what clients in an unreachable region will notice', (way, warnings) => {
  expect(unreachableWarnings(way, shop('eventual'), ['eu'])).toMatchObject(warnings);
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
