import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

const OUTSIDE = 'This node is not in the layout of the cluster.';

/** Starts eu-1 alone on an empty disk. The result tells it that the cluster does not know it. */
async function startEmpty(cluster: TestCluster): Promise<() => void> {
  cluster.wipe('eu-1');
  for (const peer of ['us-1', 'ap-1']) cluster.split('eu-1', peer);
  await cluster.start('eu-1');
  const rejection = { reason: 'no such node', isNotInPeerLayout: true };
  return () => cluster.member('eu-1').process?.transport.handler?.onRejected?.('us-1' as NodeName, rejection);
}

describe('a node that is outside the cluster', () => {
  it('rejects every call about data before it looks at the arguments, and still reports its health', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      (await startEmpty(cluster))();
      const { service } = cluster.node('eu-1');
      const { keyValues, severalKeys, transactions, listing, watches, channels, ledger, recordImport, backupRestore } =
        service;
      const parts = [
        keyValues,
        severalKeys,
        transactions,
        listing,
        watches,
        channels,
        ledger,
        recordImport,
        backupRestore,
      ];
      for (const part of parts) {
        const calls = Object.values(part) as (() => unknown)[];
        expect(calls).not.toEqual([]);
        for (const call of calls)
          if (call === Reflect.get(channels, 'reach')) expect(call).toThrow(OUTSIDE);
          else await expect(call()).rejects.toThrow(OUTSIDE);
      }
      expect((await service.status.health()).status).toBe('degraded');
    }));

  it.each<[string, (cluster: TestCluster) => Promise<unknown>]>([
    ['read', (cluster) => cluster.get('eu-1', 'key')],
    ['write', (cluster) => cluster.put('eu-1', 'key', 'lost')],
    [
      'listing',
      (cluster) => cluster.node('eu-1').service.listing.list('default', { prefix: '', limit: 1 }, optionsOf()),
    ],
  ])('rejects a %s that had begun before it knew', (_name, ask) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const tell = await startEmpty(cluster);
      await cluster.node('eu-1').service.layout.startAlone(optionsOf());
      const asked = ask(cluster);
      tell();
      await expect(asked).rejects.toThrow(OUTSIDE);
    }),
  );
});
