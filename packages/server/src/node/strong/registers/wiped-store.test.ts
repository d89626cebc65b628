import type { NodeName, RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { ProposerId } from '@meridian/core/consensus/paxos/ballot';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import { codeOf, crashOntoOlderDisk, THREE_REGIONS } from '../../cluster.testing.ts';
import { isAccept, isChosenNotice } from './register-messages.testing.ts';
import { writtenValue } from './registers.testing.ts';
import { onStrongCluster } from './strong-cluster.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'] as const;

describe('a wiped store that comes back in a strong namespace', () => {
  it('replies to no question until it knows all that it may have accepted', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      // us-1 and eu-1 accept, and ap-1 receives nothing of it.
      cluster.split('ap-1', 'us-1');
      cluster.split('ap-1', 'eu-1');
      await clients.put('us-1', 'key', 'two');
      await cluster.time.sleep(500);
      cluster.wipe('us-1');
      cluster.crash('eu-1');
      cluster.heal();
      await cluster.start('us-1');
      await cluster.settle();
      // A majority is there; it must not choose without what eu-1 alone still knows.
      for (const node of ['us-1', 'ap-1']) {
        expect(await codeOf(clients.get(node, 'key'))).toBe('QUORUM_UNAVAILABLE');
        expect(await codeOf(clients.put(node, 'key', 'three'))).toBe('QUORUM_UNAVAILABLE');
      }
      await cluster.start('eu-1');
      await cluster.settle();
      cluster.crash('eu-1');
      await cluster.settle();
      for (const node of ['us-1', 'ap-1']) expect(await clients.get(node, 'key')).toBe('two');
    }),
  );

  it('learns what it had accepted, even if another replica has promised a higher ballot since', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      // eu-1 has promised a high ballot, to itself alone.
      cluster.passes = (from, _to, message) => !(from === 'eu-1' && isAccept(message));
      const unheard = clients.put('eu-1', 'key', 'unheard', undefined, { timeoutMs: 200 });
      expect(await codeOf(unheard)).toBe('OUTCOME_UNKNOWN');
      // Chosen by us-1 and ap-1, and ap-1 does not know that it is.
      cluster.passes = (from, _to, message) => !(from === 'us-1' && isChosenNotice(message));
      await clients.put('us-1', 'key', 'two');
      cluster.wipe('us-1');
      // It first receives the promise, and then what stands below it.
      cluster.passes = () => true;
      cluster.split('us-1', 'ap-1');
      await cluster.start('us-1');
      await cluster.time.sleep(1_000);
      expect(cluster.node('us-1').metrics().isFilled).toBe(false);
      cluster.heal();
      for (let at = 0; at < 100 && !cluster.node('us-1').metrics().isFilled; at++) await cluster.time.sleep(20);
      expect(cluster.node('us-1').metrics().isFilled).toBe(true);
      cluster.crash('ap-1');
      expect(await clients.get('us-1', 'key')).toBe('two');
      expect(await clients.get('eu-1', 'key')).toBe('two');
    }));

  it('does not count values as accepted by itself while it does not know the age of its disk', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await crashOntoOlderDisk(cluster);
      cluster.heal();
      cluster.split('us-1', 'eu-1');
      const starting = cluster.start('us-1');
      const link = () => cluster.simulated.network.link('ap-1' as NodeName, 'us-1' as NodeName);
      while (!link().isUp) await cluster.time.sleep(1);
      const { disk } = cluster.member('us-1');
      const key = [...disk.durableKeys()].find((one) => one.endsWith('\0key')) as RecordKey;
      const accepted = { ballot: { round: 99, proposer: 'ap-1.a/b' as ProposerId }, value: writtenValue(9) };
      const row = encodeRegister({ promised: accepted.ballot, accepted, committed: undefined, isHearsay: false });
      cluster.simulated.network.send(
        'ap-1' as NodeName,
        'us-1' as NodeName,
        encodeMessage({
          kind: 'request',
          id: 900_001,
          requestId: 'test',
          timeoutMs: 1_000,
          call: { kind: 'merge', rows: [[key, row]] },
        }),
      );
      const stored = () => decodeRegister(disk.durableRecord(key) as Uint8Array);
      while (stored().promised.round < 99) await cluster.time.sleep(1);
      expect(stored()).toMatchObject({ isHearsay: true });
      await starting;
    }));

  it('takes changes again from the node that made the last one', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      // ap-1 has the next ballot promised, by a store that is no more.
      await clients.put('ap-1', 'key', 'one');
      await cluster.settle();
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      cluster.split('ap-1', 'eu-1');
      const second = await clients.put('ap-1', 'key', 'two');
      expect(second.existed).toBe(true);
      expect(await clients.get('us-1', 'key')).toBe('two');
      cluster.heal();
      await cluster.settle();
      await clients.put('us-1', 'key', 'three');
      cluster.crash('us-1');
      await cluster.settle();
      for (const node of ['eu-1', 'ap-1']) expect(await clients.get(node, 'key')).toBe('three');
    }));

  it('does not bring back what it alone had accepted, and loses nothing that was acknowledged', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      await cluster.settle();
      cluster.passes = (from, _to, message) => !(from === 'us-1' && (isAccept(message) || isChosenNotice(message)));
      const lost = clients.put('us-1', 'key', 'two', undefined, { timeoutMs: 200 });
      expect(await codeOf(lost)).toBe('OUTCOME_UNKNOWN');
      cluster.wipe('us-1');
      cluster.passes = () => true;
      await cluster.settle();
      expect(await clients.get('eu-1', 'key')).toBe('one');
      const { head } = await clients.put('eu-1', 'key', 'three');
      await cluster.start('us-1');
      await cluster.settle();
      for (const node of NODES) {
        const read = await clients.read(node, 'key');
        expect(read.head.etag).toBe(head.etag);
        expect(await clients.relaxed(node, 'key')).toBe('three');
      }
    }));

  it.each(['get', 'quorum'] as const)(
    'takes no other that was wiped with it for one that has all, while a third is away: read by %s',
    { tags: 'ci' },
    (how) =>
      onStrongCluster({ us: 1, eu: 1, ap: 1, sa: 1, af: 1 }, {}, async (clients, cluster) => {
        const read = (node: string) =>
          how === 'get'
            ? clients.get(node, 'key').then((value) => [value])
            : cluster.get(node, 'plain', { level: 'quorum' });
        await clients.put('us-1', 'key', 'one');
        await cluster.settle();
        // sa-1 and af-1 receive nothing of it.
        for (const one of ['us-1', 'eu-1', 'ap-1']) for (const other of ['sa-1', 'af-1']) cluster.split(one, other);
        await clients.put('us-1', 'key', 'two');
        await cluster.put('us-1', 'plain', 'two', { level: 'quorum' });
        await cluster.time.sleep(500);
        cluster.crash('us-1');
        cluster.wipe('eu-1');
        cluster.wipe('ap-1');
        cluster.heal();
        for (const node of ['eu-1', 'ap-1']) await cluster.start(node);
        await cluster.settle();
        for (const node of ['eu-1', 'sa-1']) expect(await codeOf(read(node))).toBe('QUORUM_UNAVAILABLE');
        await cluster.start('us-1');
        await cluster.settle();
        for (const node of ['us-1', 'eu-1', 'ap-1', 'sa-1', 'af-1']) expect(await read(node)).toEqual(['two']);
      }),
  );

  it('does not apply a retry with the same idempotency key twice', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const order = { idempotencyKey: 'order-7' };
      const first = await clients.put('us-1', 'key', 'ordered', order);
      const later = await clients.put('ap-1', 'key', 'later');
      await cluster.settle();
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect((await clients.put('us-1', 'key', 'ordered', order)).head.etag).toBe(first.head.etag);
      expect((await clients.read('eu-1', 'key')).head.etag).toBe(later.head.etag);
    }));

  it('can be each of three in turn, and no write is lost', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const written = new Map<string, string>();
      for (let turn = 0; turn < 6; turn++) {
        const wiped = NODES[turn % 3] as string;
        const other = NODES[(turn + 1) % 3] as string;
        for (const node of NODES) {
          const key = `of-${node}`;
          written.set(key, `${turn}`);
          await clients.put(node, key, `${turn}`);
        }
        cluster.wipe(wiped);
        written.set('meanwhile', `${turn}`);
        await clients.put(other, 'meanwhile', `${turn}`);
        await cluster.start(wiped);
        await cluster.settle();
        expect(cluster.node(wiped).metrics().isFilled).toBe(true);
        for (const [key, value] of written) expect(await clients.get(wiped, key)).toBe(value);
      }
    }),
  );
});
