import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { describe, expect, it } from 'vitest';
import { type TestCluster, THREE_REGIONS } from '../../../cluster.testing.ts';
import { isChosenNotice } from '../register-messages.testing.ts';
import { onStrongCluster } from '../strong-cluster.testing.ts';

const FOUR = { us: 1, eu: 1, ap: 1, sa: 1 };
const PLACEMENT = { placement: { us: 1, eu: 1, ap: 1 } };

/** Records each notice: to whom, and of how many registers. */
function watchNews(cluster: TestCluster): { readonly to: string; readonly count: number }[] {
  const seen: { readonly to: string; readonly count: number }[] = [];
  cluster.passes = (_from, to, message) => {
    if (message.kind === 'chosen') seen.push({ to, count: message.keys.length });
    return true;
  };
  return seen;
}

describe('notices of what was chosen', () => {
  it('go only to the other replicas', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      const seen = watchNews(cluster);
      await clients.put('us-1', 'key', 'value');
      await cluster.time.sleep(200);
      expect(seen).toEqual([
        { to: 'eu-1', count: 1 },
        { to: 'ap-1', count: 1 },
      ]);
      // A change that was passed on is announced by the one that proposed it.
      await clients.put('sa-1', 'key', 'later');
      await cluster.time.sleep(200);
      expect(seen.map(({ to }) => to)).not.toContain('sa-1');
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('later');
    }));

  it('are not repeated by reads, which do not delay their writing either', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'value');
      await cluster.time.sleep(200);
      const seen = watchNews(cluster);
      const nodes = ['us-1', 'eu-1', 'ap-1'];
      for (let turn = 0; turn < 40; turn++) {
        for (const node of nodes) expect(await clients.get(node, 'key')).toBe('value');
        await cluster.time.sleep(100);
      }
      expect(seen).toEqual([]);
      for (const node of nodes) {
        const [row] = [...cluster.disk(node).durableRows()].filter(([key]) => key.endsWith('\0key'));
        const { accepted, committed } = decodeRegister(row?.[1] as Uint8Array);
        expect([node, committed?.ballot]).toEqual([node, accepted?.ballot]);
      }
    }));

  it('of many registers are sent together', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      const seen = watchNews(cluster);
      await Promise.all(Array.from({ length: 50 }, (_none, at) => clients.put('us-1', `key-${at}`, 'value')));
      await cluster.time.sleep(200);
      const toEu = seen.filter(({ to }) => to === 'eu-1');
      expect(toEu.reduce((sum, { count }) => sum + count, 0)).toBe(50);
      expect(toEu.length).toBeLessThan(10);
    }));

  it('are not sent after a read if all replicas know the value', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'value');
      await cluster.settle();
      await cluster.settle();
      const seen = watchNews(cluster);
      for (const node of ['us-1', 'eu-1', 'sa-1']) expect(await clients.get(node, 'key')).toBe('value');
      await cluster.time.sleep(200);
      expect(seen).toEqual([]);
    }));

  it('can be lost: the stream brings the value later', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      cluster.passes = (_from, _to, message) => message.kind !== 'chosen';
      await clients.put('us-1', 'key', 'one');
      await clients.put('us-1', 'key', 'two');
      await cluster.time.sleep(200);
      cluster.passes = () => true;
      for (const node of ['eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('one');
      await cluster.settle();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await clients.relaxed(node, 'key')).toBe('two');
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(cluster.node(node).metrics().unsettled).toBe(0);
    }));

  it('that come late or twice do not bring back older values', { tags: 'ci' }, () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      cluster.simulated.network.weather = { loss: 0, duplication: 0.5, reordering: 0.5, jitterMs: 20 };
      cluster.passes = (_from, _to, message) => !isChosenNotice(message) || message.kind === 'chosen';
      let shown = -1;
      for (let at = 0; at < 40; at++) {
        await clients.put('us-1', 'key', `${at}`);
        const value = Number((await clients.relaxed('eu-1', 'key')) ?? -1);
        expect(value).toBeGreaterThanOrEqual(shown);
        shown = value;
      }
      expect(shown).toBeGreaterThan(0);
    }),
  );
});
