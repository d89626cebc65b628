import { expect, it } from 'vitest';
import { parseClusterFile } from './cluster-file.ts';
import { initialEmptyNodesWait } from './empty-nodes.ts';

const FILE = `cluster: shop
secretFile: secret
regions:
  - { name: us, latitude: 0, longitude: 0, nodes: [{ name: us-1, http: "127.0.0.1:1", peer: "127.0.0.1:2", store: ./data }] }
`;
const fromMs = (value: string) =>
  parseClusterFile('cluster.yaml', `${FILE}emptyNodesWait: ${value}`).emptyNodesWaitFromMs;

it('is off by default, and begins at once or at a given time', () => {
  expect(parseClusterFile('cluster.yaml', FILE).emptyNodesWaitFromMs).toBeUndefined();
  expect(['false', 'true', '1970-01-01T01:00:01+01:00'].map(fromMs)).toEqual([undefined, 0, 1_000]);
});

it('begins six hours after init', () => {
  expect((Number(fromMs(initialEmptyNodesWait())) - Date.now()) / 3_600_000).toBeCloseTo(6, 1);
});

it.each(['yes', '1', '', '2027-01-31T18:00:00', '2027-13-01T00:00:00Z'])('rejects "%s"', (value) => {
  expect(() => fromMs(value)).toThrow('expected true, false or a time');
});
