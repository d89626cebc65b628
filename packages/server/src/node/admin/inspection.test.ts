import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { expect, it } from 'vitest';
import { onCluster, optionsOf } from '../cluster.testing.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { Inspection } from './inspection.ts';
import { portableRecord } from './portable-record.testing.ts';
import { parsePortableRecord } from './portable-record.ts';

it('inspects the replica on another node', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    await cluster.put('us-1', 'k', 'v', { level: 'quorum' });
    const { replicas } = await cluster.node('us-1').service.inspection.inspect('default', 'k', optionsOf());
    expect(replicas.map(({ problem }) => problem)).toEqual([null, null]);
    expect(replicas[0]?.copy?.values).toHaveLength(1);
    expect(replicas[1]?.copy).toEqual(replicas[0]?.copy);
  }));

const NO_COPY = { problem: null, copy: { clock: {}, valueCount: 0 } };
const UNREACHABLE = { problem: 'us-1 cannot reach it', copy: null };

it.each([
  ['has no row', { row: undefined }, NO_COPY],
  ['has dropped the namespace', { namespace: 'dropped' }, NO_COPY],
  ['does not know the namespace', { namespace: undefined }, NO_COPY],
  ['has a corrupt row', { row: Uint8Array.of(255) }, { problem: expect.stringMatching(/corrupt/i), copy: null }],
  ['is not a known peer', { store: 'gone' }, UNREACHABLE],
  ['is down', { store: 'eu' }, UNREACHABLE],
])('describes a replica that %s', async (_name, setup, expected) => {
  const valid = encodeRecord(parsePortableRecord(portableRecord('k', 'us.first', 1)));
  const { store, row, namespace } = { store: 'us', row: valid, namespace: {}, ...setup };
  const inspection = new Inspection(
    stub({
      self: { node: 'us-1', store: 'us' },
      clock: { ...manualClock(), timer: () => () => {} },
      catalog: { holders: () => [{ store }], partitionIn: () => 0, byId: () => namespace },
      peers: {
        bestNodeOfStore: (name) => (name === 'eu' ? { node: 'eu-1' } : undefined),
        isLive: (peer) => peer?.node !== 'eu-1',
      },
      localStore: { readBytes: async () => row },
    }),
    stub({ find: async () => ({ id: 'default.1', mode: 'eventual' }) }),
    stub({}),
  );
  expect((await inspection.inspect('default', 'k', optionsOf())).replicas).toMatchObject([expected]);
});
