import { plainKeyOf } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { onCluster, optionsOf, THREE_REGIONS } from '../../../../packages/server/src/node/cluster.testing.ts';
import { isRemovedByWrongClock } from './watch-checks.ts';

it.each([
  { aheadMs: 3_600_000, ttlSeconds: 1, isRemoved: true, mayLack: true },
  { aheadMs: 3_600_000, ttlSeconds: 1, isRemoved: false, mayLack: false },
  { aheadMs: 3_600_000, ttlSeconds: null, isRemoved: true, mayLack: false },
  { aheadMs: 0, ttlSeconds: 3_600, isRemoved: true, mayLack: false },
])(
  'a watcher may lack only a key that a wrong clock has dated and removed: %o',
  ({ aheadMs, ttlSeconds, isRemoved, mayLack }) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { simulated } = cluster;
      for (const member of simulated.members) simulated.jumpClock(member, aheadMs);
      await cluster.settle();
      const value = { body: Buffer.from('value'), contentType: 'text/plain', ttlSeconds };
      await cluster.node('us-1').service.keyValues.put('default', 'key', value, undefined, optionsOf());
      const [, row] = [...cluster.disk('us-1').durableRows()].find(([key]) => plainKeyOf(key) === 'key')!;
      expect(isRemovedByWrongClock(simulated, [row, row, isRemoved ? undefined : row])).toBe(mayLack);
    }),
);
