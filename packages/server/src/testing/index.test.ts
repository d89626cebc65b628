import { expect, it } from 'vitest';
import { startCluster } from './index.ts';

it.each<[object, string]>([
  [{ region: 'us' }, 'no option "region"'],
  [{ regions: 3 }, 'a list of different names'],
  [{ regions: [] }, 'a list of different names'],
  [{ regions: ['us', 'us'] }, 'a list of different names'],
  [{ regions: ['us', 'Europe'] }, 'a list of different names'],
  [{ namespaces: ['seats'] }, 'settings by name'],
  [{ nodesPerRegion: 0 }, 'from 1 to 9'],
  [{ nodesPerRegion: 1.5 }, 'from 1 to 9'],
  [{ zones: 4 }, 'the number 2 or 3'],
  [{ zones: ['a', 'b', 'c'] }, 'the number 2 or 3'],
  [{ zones: 3, nodesPerRegion: 3 }, 'either `zones` or `nodesPerRegion`'],
  [{ access: { roles: [] } }, 'true or false'],
  [{ rttMs: -1 }, '0 or more'],
])('starts no cluster with %j', async (options, advice) => {
  await expect(startCluster(options)).rejects.toThrow(advice);
});
