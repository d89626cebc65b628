import { expect, it } from 'vitest';
import { stub } from '../node/store/context.testing.ts';
import { consequencesOf } from './consequences.ts';
import type { BackupNamespace } from './merged-rows.ts';

const AWAY = { kind: 'away', away: ['eu'], namespaces: ['shop'] };
const LOCKS = { kind: 'locks', namespaces: ['shop'] };
const EARLIER = { kind: 'earlier-nodes', nodes: ['ap-1'] };
const shop = (mode: string) => [{ from: stub<BackupNamespace>({ name: 'shop', definition: { mode } }) }];

it.each([
  [{ kind: 'namespace' }, 'eventual', [{ ...AWAY, isReplaced: true }]],
  [{ kind: 'namespace' }, 'strong', [AWAY, { ...LOCKS, takesHeld: true }, EARLIER]],
  [{ kind: 'keys', replace: false }, 'eventual', [{ ...AWAY, isReplaced: false }, EARLIER]],
  [{ kind: 'keys', replace: false }, 'strong', [AWAY, { ...LOCKS, takesHeld: false }, EARLIER]],
  [{ kind: 'keys', replace: true }, 'strong', [AWAY, { ...LOCKS, takesHeld: true }, EARLIER]],
  [{ kind: 'copy' }, 'strong', [EARLIER]],
] as const)('a restore of %j in mode %s warns of what its clients will notice', (way, mode, warnings) => {
  expect(consequencesOf(way, shop(mode), { away: ['eu'], earlierNodes: ['ap-1'] })).toMatchObject(warnings);
});
