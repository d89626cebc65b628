import { expect, it } from 'vitest';
import { parseClusterFile } from './cluster-file.ts';
import { layoutFromClusterFile } from './cluster-layout.ts';

const SHOP = `
cluster: shop
secretFile: secret
regions:
  - name: eu
    latitude: 0
    longitude: 0
    nodes:
      - { name: eu-1, http: "a:1", peer: "a:2", store: "postgres://me@db/shop" }
      - { name: eu-2, http: "b:1", peer: "b:65535", store: "postgres://me@db/shop", zone: b }
links: { relayRegions: [eu], bulkMbitMax: 0.1 }
backup:
  places: [s3://shop]
  targets: [{ name: main, url: s3://shop, region: eu, credentials: aws, keep: 2h, every: 3m }]
alerts: { heartbeat: https://watch.example }
`;
const parse = (from = '', to = '') => parseClusterFile('cluster.yaml', SHOP.replace(from, to));

it('a cluster file says where data may go, and for how long backups keep it', () => {
  expect(parse()).toMatchObject({
    relayRegions: ['eu'],
    bulkMbitMax: 0.1,
    backupPlaces: ['s3://shop'],
    backupTargets: [{ region: 'eu', keepMs: 7_200_000, everyMs: 180_000 }],
    alerts: { heartbeat: 'https://watch.example' },
  });
  expect(layoutFromClusterFile(parse()).regions[0]?.stores).toMatchObject([{ zone: 'b' }]);
});

it('an empty list of places or relays allows none, and a missing one all', () => {
  expect([parse('[s3://shop]', '[]').backupPlaces, parse('[eu]', '[]').relayRegions]).toEqual([[], []]);
  expect(parse('places: [s3://shop]').backupPlaces).toBeUndefined();
  expect(parse('relayRegions: [eu],').relayRegions).toBeUndefined();
});

it.each([
  ['[eu]', '[us]', "links.relayRegions[0]: there is no region 'us'"],
  ['relayRegions', 'relayRegion', 'unknown field'],
  ['Max: 0.1', 'Max: 0.09', 'must be >= 0.1'],
  ['[s3://shop]', '[shop]', 'backup.places[0]: expected file:///'],
  ['places', 'place', 'unknown field'],
  ['region: eu', 'regions: eu', 'unknown field'],
  ['2h', '0h', 'keep: expected a time of at least 1s'],
  ['aws', 'aws, credentialsFile: a', 'leave out credentialsFile'],
  ['aws', 'aws, credentialsCommand: a', 'leave out credentialsFile'],
  ['https://watch', 'watch', 'alerts.heartbeat: expected a URL'],
  ['eu-1,', 'eu-1, zone: a,', "shares this store but has 'b'"],
  ['a:2', 'a:0', "peer: 'a:0' is not host:port"],
])('a cluster file is rejected if %s becomes %s', (from, to, problem) => {
  expect(() => parse(from, to)).toThrow(problem);
});

it.each([
  ['secretFile: secret', 'secretFile: other', []],
  ['keep: 2h, every: 3m', 'every: 3m, keep: 2h', []],
  ['2h', '3h', ['settings']],
  ['zone: b', 'zone: c', ['layout']],
])('if %s becomes %s, the digests %j change', (from, to, changed) => {
  const [before, after] = [parse().digests, parse(from, to).digests];
  expect((['settings', 'layout'] as const).filter((part) => before[part] !== after[part])).toEqual(changed);
});
