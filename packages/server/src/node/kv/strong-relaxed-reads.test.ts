import { describe, expect, it } from 'vitest';
import { codeOf, THREE_REGIONS, valuesOf } from '../cluster.testing.ts';
import { isAccept, isChosenNotice } from '../strong/registers/register-messages.testing.ts';
import { acceptedAtUsOnly, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

describe('a read at level eventual in a strong namespace', () => {
  it('does not show an accepted value before it is known to be chosen', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      await acceptedAtUsOnly(clients, cluster, 'key', 'two');
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe('one');
      // Whatever a strong read makes of it: in the end all show what is chosen.
      expect(['one', 'two']).toContain(await clients.get('us-1', 'key'));
      await cluster.settle();
      const chosen = await clients.get('eu-1', 'key');
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe(chosen);
    }));

  it('is served by the local replica alone, with its staleness', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      cluster.crash('us-1');
      cluster.crash('eu-1');
      await cluster.time.sleep(3_000);
      const { head, values } = await clients.read('ap-1', 'key', { level: 'eventual', isDefaultLevel: false });
      expect(values).toHaveLength(1);
      expect(head.receipt).toMatchObject({ level: 'eventual', node: 'ap-1', rounds: 0, hops: [] });
      expect(head.receipt.stalenessMs).toBeGreaterThanOrEqual(3_000);
      expect(await codeOf(clients.get('ap-1', 'key'))).toBe('QUORUM_UNAVAILABLE');
      for (const level of ['session', 'quorum', 'strong'] as const)
        expect(await codeOf(clients.get('ap-1', 'key', { level, isDefaultLevel: false }))).toBe('QUORUM_UNAVAILABLE');
    }));

  it.each([
    ['it was cut off', 'cut off'],
    ['it was down', 'down'],
    ['it was cut off, and who wrote has started anew since', 'writer down'],
    ['it was cut off, and is again before it has all,', 'cut off again'],
  ])('is never older than it says, though %s when the value was written', (_how, fault) =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      if (fault === 'down') cluster.crash('ap-1');
      else for (const other of ['us-1', 'eu-1']) cluster.split(other, 'ap-1');
      await cluster.time.sleep(5_000);
      await clients.put('us-1', 'key', 'two');
      const writtenAtMs = cluster.time.nowMs;
      if (fault === 'writer down') cluster.crash('us-1');
      for (const node of NODES) if (!cluster.member(node).process) await cluster.start(node);
      cluster.heal();
      const told: string[] = [];
      for (let at = 0; at < 250; at++) {
        if (fault === 'cut off again' && at === 30) for (const other of ['us-1', 'eu-1']) cluster.split(other, 'ap-1');
        if (at === 110) cluster.heal();
        const agoMs = cluster.time.nowMs - writtenAtMs;
        const read = await clients.read('ap-1', 'key', { level: 'eventual', isDefaultLevel: false });
        const { stalenessMs } = read.head.receipt;
        told.push(valuesOf(read)[0] ?? '');
        if (told[at] === 'one' && stalenessMs !== null) expect(stalenessMs).toBeGreaterThanOrEqual(Math.floor(agoMs));
        await cluster.time.sleep(100);
      }
      expect([told[0], told[249]]).toEqual(['one', 'two']);
      const { receipt } = (await clients.read('ap-1', 'key', { level: 'eventual', isDefaultLevel: false })).head;
      expect(receipt.stalenessMs).toBeLessThan(1_500);
    }),
  );

  it('reports its staleness when only the notice of a later value has arrived', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      cluster.passes = (_from, to, message) => !(to === 'ap-1' && isAccept(message));
      await clients.put('us-1', 'key', 'two');
      await cluster.time.sleep(3_000);
      const read = await clients.read('ap-1', 'key', { level: 'eventual', isDefaultLevel: false });
      expect(valuesOf(read)).toEqual(['one']);
      expect(read.head.receipt.stalenessMs).toBeGreaterThanOrEqual(3_000);
    }));

  it('shows what another region has written after the delay of the link', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      // One way to ap-1 takes 50 ms; notices that are sent together are sent within some milliseconds.
      await cluster.time.sleep(80);
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe('one');
    }));

  it('shows what was written after a restart, and where the notice of it was lost', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.passes = (_from, to, message) => !(to === 'ap-1' && isChosenNotice(message));
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      cluster.passes = () => true;
      await cluster.settle();
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe('one');
      for (const node of NODES) cluster.crash(node);
      for (const node of NODES) await cluster.start(node);
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe('one');
    }));
});
