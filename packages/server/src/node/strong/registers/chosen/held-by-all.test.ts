import { describe, expect, it } from 'vitest';
import { optionsOf, type TestCluster, THREE_REGIONS } from '../../../cluster.testing.ts';
import { isAccept } from '../register-messages.testing.ts';
import { EXACT, onStrongCluster } from '../strong-cluster.testing.ts';

const REPLICAS = ['us-1', 'eu-1', 'ap-1'];

/** Records which keys' rows the stream takes to whom. */
function watchStream(cluster: TestCluster, passes: typeof cluster.passes = () => true): string[] {
  const seen: string[] = [];
  cluster.passes = (from, to, message) => {
    const isPassed = passes(from, to, message);
    if (message.kind === 'replicationBatch' && isPassed)
      for (const [key] of message.rows) seen.push(`${key.split('\0')[1]}: ${from} to ${to}`);
    return isPassed;
  };
  return seen;
}

describe('a value that all replicas have accepted', () => {
  it('is not sent by the stream, and is durable everywhere', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const seen = watchStream(cluster);
      for (let at = 0; at < 5; at++) await clients.put('us-1', `key-${at}`, 'value');
      await cluster.time.sleep(20_000);
      expect(seen).toEqual([]);
      for (const node of REPLICAS) {
        expect(await clients.relaxed(node, 'key-3')).toBe('value');
        expect(cluster.node(node).metrics().unsettled).toBe(0);
      }
    }));

  it('is sent after a replica has restarted and lost the flag', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const seen = watchStream(cluster);
      await clients.put('us-1', 'forgotten', 'value');
      await cluster.time.sleep(1_000);
      cluster.crash('ap-1');
      await cluster.start('ap-1');
      // Later it would have asked what was chosen by itself.
      await cluster.time.sleep(5_000);
      expect(seen).toContain('forgotten: us-1 to ap-1');
    }));

  it('is sent to a replica that is added just afterwards', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, { placement: { us: 1, eu: 1 } }, async (clients, cluster) => {
      const seen = watchStream(cluster);
      await clients.put('us-1', 'early', 'value');
      await cluster.time.sleep(100);
      await cluster.node('us-1').service.namespaces.put(EXACT, { placement: { us: 1, eu: 1, ap: 1 } }, optionsOf());
      await cluster.time.sleep(20_000);
      expect(seen).toContain('early: us-1 to ap-1');
    }),
  );

  it('is sent if a replica has missed it', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const seen = watchStream(cluster, (_from, to, message) => to !== 'ap-1' || !isAccept(message));
      await clients.put('us-1', 'missed', 'value');
      await cluster.time.sleep(20_000);
      expect(seen).toContain('missed: us-1 to ap-1');
      expect(await clients.relaxed('ap-1', 'missed')).toBe('value');
    }));
});
