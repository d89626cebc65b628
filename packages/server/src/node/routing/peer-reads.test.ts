import { expect, it } from 'vitest';
import { type Grade, SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import { liveReplicaPeers } from './peer-reads.ts';

it.each<[Grade, Grade, string[]]>([
  [WELL, SLOW, ['eu', 'us']],
  [SLOW, SLOW, ['us', 'eu']],
  [SLOW, VERY_SLOW, ['eu', 'us']],
  [VERY_SLOW, VERY_SLOW, ['us', 'eu']],
])('a read that bears grade %i, with a nearest replica of grade %i, asks %j', (borne, grade, regions) => {
  const context = stub<Parameters<typeof liveReplicaPeers>[0]>({
    self: { store: 'own', region: 'us' },
    catalog: { replicas: () => ['us', 'eu'].map((region) => ({ store: region, region })) },
    peers: {
      ownHealth: { links: WELL },
      rttMs: (region) => (region === 'us' ? 1 : 80),
      isStoreLive: () => true,
      bestNodeOfStore: (store) => ({ region: store, isBootstrapped: true }),
      gradeOf: ({ region }) => (region === 'us' ? grade : WELL),
    },
  });
  expect(liveReplicaPeers(context, storedKey('k'), borne).map(({ region }) => region)).toEqual(regions);
});
