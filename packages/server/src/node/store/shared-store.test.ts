// @module-tag ci

import { storeNameOf } from '@meridian/core/base/ids';
import { decodeIfKind, encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it, vi } from 'vitest';
import type { Process } from '../../../../../test/simulation/cluster/member.ts';
import { SimulatedServer } from '../../../../../test/simulation/ports/simulated-database.ts';
import { type SharedStoreAccess, StoreFullError } from '../../ports/store.ts';
import { codeOf, onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import type { RequestOptions } from '../service/request.ts';

const ONE_SHARED = { us: 1, eu: { sharing: 2 }, ap: 1 };

function database(cluster: TestCluster): SimulatedServer {
  const { disk } = cluster.member('eu-1');
  if (disk instanceof SimulatedServer) return disk;
  throw new Error('eu-1 stands on no database');
}

const merged = (cluster: TestCluster, node: string): number => cluster.node(node).metrics().receiver.rowsMerged;
const sent = (cluster: TestCluster, node: string): number => cluster.node(node).metrics().sender.rowsSent;

/** Which node of `eu` follows an origin: it is shipped to. */
function followerOf(cluster: TestCluster, origin: string): () => string {
  let follower = '';
  cluster.passes = (from, to, message) => {
    if (from === origin && message.kind === 'replicationBatch' && to.startsWith('eu')) follower = to;
    return true;
  };
  return () => follower;
}

describe('two nodes on one store', () => {
  it('are one replica: each shows at once what was written through the other', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      const written = await cluster.put('eu-1', 'key', 'one');
      expect(await cluster.get('eu-2', 'key')).toEqual(['one']);
      const options = optionsOf({ level: 'session', session: written.head.session });
      const read = await cluster.node('eu-2').service.keyValues.get('default', 'key', options);
      expect(read.head.receipt.node).toBe('eu-2');
      expect(read.head.receipt.store).toBe(written.head.receipt.store);
    }));

  it('know that they have missed no commit while the database is away, as long as they reach each other', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      const unheardMs = () => {
        const { store, clock } = cluster.member('eu-1').process ?? {};
        return (clock?.monotonicMs() ?? 0) - (store?.shared?.caughtUpAsOfMs ?? 0);
      };
      await cluster.put('eu-2', 'key', 'one');
      database(cluster).stop();
      await cluster.time.sleep(10_000);
      expect(unheardMs()).toBeLessThan(2_000);
      cluster.split('eu-1', 'eu-2');
      await cluster.time.sleep(5_000);
      expect(unheardMs()).toBeGreaterThan(4_000);
      cluster.heal();
      database(cluster).isDown = false;
      await cluster.time.sleep(8_000);
      expect(unheardMs()).toBeLessThan(2_000);
    }));

  /** Writes one key after another until the database takes one again, while it receives nothing from other regions for a time. */
  async function expectOrderAfter(cluster: TestCluster, recover: () => unknown): Promise<void> {
    let last = 0;
    const write = async () => (await cluster.put('eu-2', `key-${++last}`, 'value')).head.receipt.region;
    const behindUntilMs = cluster.time.nowMs + 3_000;
    cluster.passes = (_from, _to, { kind }) => kind !== 'replicationBatch' || cluster.time.nowMs > behindUntilMs;
    expect(await write()).not.toBe('eu');
    await recover();
    while ((await write()) !== 'eu');
    expect(await cluster.get('eu-2', `key-${last - 1}`)).toEqual(['value']);
  }

  it('show no later write before one that went to another region while the database was away', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      database(cluster).stop();
      await cluster.time.sleep(3_000);
      await expectOrderAfter(cluster, () => {
        database(cluster).isDown = false;
      });
    }));

  it('show no later write before one that went to another region after the database rejected it as full', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      for (const node of ['eu-1', 'eu-2']) {
        const { store } = cluster.member(node).process!;
        const update = store.update.bind(store);
        vi.spyOn(store, 'update').mockImplementation((keys, decide) =>
          keys.some((key) => key.endsWith('key-1')) ? Promise.reject(new StoreFullError()) : update(keys, decide),
        );
      }
      await expectOrderAfter(cluster, () => {
        vi.restoreAllMocks();
        return cluster.time.sleep(1_500);
      });
    }));

  it('receive and send each change once, not twice', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      const before = ['eu-1', 'eu-2'].map((node) => [merged(cluster, node), sent(cluster, node)]);
      for (let at = 0; at < 20; at++) await cluster.put('us-1', `key-${at}`, 'from us');
      for (let at = 0; at < 20; at++) await cluster.put(at % 2 === 0 ? 'eu-1' : 'eu-2', `eu-${at}`, 'from eu');
      await cluster.settle();
      const after = ['eu-1', 'eu-2'].map((node) => [merged(cluster, node), sent(cluster, node)]);
      const rows = (which: number): number =>
        after.reduce((sum, figures, at) => sum + (figures[which] as number) - (before[at]?.[which] as number), 0);
      expect(rows(0)).toBe(20);
      // To us and to ap.
      expect(rows(1)).toBe(40);
      for (const node of ['us-1', 'ap-1']) expect(await cluster.get(node, 'eu-19')).toEqual(['from eu']);
    }));

  it('read the long index of another store once, not twice', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      for (const node of ['eu-1', 'eu-2']) cluster.split('us-1', node);
      for (let at = 0; at < 40; at++) await cluster.put('us-1', `key-${at}`, 'value');
      await cluster.time.sleep(10);
      const before = sent(cluster, 'us-1');
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      let isFreeAtMs = 0;
      network.send = (from, to, message) => {
        if (from !== 'us-1' || !decodeIfKind('replicationBatch', message)?.rows.length) return send(from, to, message);
        isFreeAtMs = Math.max(isFreeAtMs, cluster.time.nowMs) + 1_000;
        cluster.time.at(isFreeAtMs - cluster.time.nowMs, () => send(from, to, message));
        return true;
      };
      cluster.heal();
      await cluster.time.sleep(20_000);
      expect(await cluster.get('eu-1', 'key-39')).toEqual(['value']);
      expect(sent(cluster, 'us-1') - before).toBe(40);
    }));

  it.each(['eu-1', 'eu-2'])('go on with all links within seconds after %s has died', (dead) =>
    onCluster(ONE_SHARED, async (cluster) => {
      const alive = dead === 'eu-1' ? 'eu-2' : 'eu-1';
      cluster.crash(dead);
      await cluster.put(alive, 'out', 'one');
      await cluster.put('us-1', 'in', 'one');
      await cluster.time.sleep(4_000);
      expect(await cluster.get('us-1', 'out')).toEqual(['one']);
      expect(await cluster.get('ap-1', 'out')).toEqual(['one']);
      expect(await cluster.get(alive, 'in')).toEqual(['one']);
    }),
  );

  it('keep the store id if one starts while the other runs, even if no other region can be reached', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'key', 'one');
      await cluster.settle();
      for (const eu of ['eu-1', 'eu-2']) for (const other of ['us-1', 'ap-1']) cluster.split(eu, other);
      const former = cluster.storeId('eu-1');
      cluster.crash('eu-2');
      await cluster.start('eu-2');
      await cluster.settle();
      await cluster.put('eu-2', 'key', 'two');
      expect(cluster.storeId('eu-2')).toBe(former);
    }));

  it('keep the store id if one starts while the other writes, and the database responds slowly', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'key', 'one');
      await cluster.settle();
      const former = cluster.storeId('eu-1');
      cluster.crash('eu-2');
      await cluster.start('eu-2');
      const { store } = cluster.member('eu-2').process as Process;
      const shared = store.shared as SharedStoreAccess;
      const refresh = shared.refresh.bind(shared);
      vi.spyOn(shared, 'refresh').mockImplementation(async () => {
        await refresh();
        // The response is late, and other regions report meanwhile what eu-1 has written.
        const known = vi.spyOn(store, 'sequence', 'get').mockReturnValue(store.sequence);
        await cluster.put('eu-1', 'key', 'two');
        await cluster.time.sleep(700);
        cluster.time.at(1, () => known.mockRestore());
      });
      await cluster.time.sleep(5_000);
      expect(cluster.storeId('eu-1')).toBe(former);
    }));

  it('do not confirm the store id to each other if both start and reach nobody else', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'key', 'one');
      await cluster.settle();
      const former = cluster.storeId('eu-1');
      for (const eu of ['eu-1', 'eu-2']) for (const other of ['us-1', 'ap-1']) cluster.split(eu, other);
      for (const eu of ['eu-1', 'eu-2']) cluster.crash(eu);
      for (const eu of ['eu-1', 'eu-2']) await cluster.start(eu);
      await cluster.settle();
      await cluster.put('eu-2', 'key', 'two');
      await cluster.put('eu-1', 'key', 'three');
      expect(cluster.storeId('eu-1')).not.toBe(former);
      expect(cluster.storeId('eu-2')).toBe(cluster.storeId('eu-1'));
    }));

  it('give the store a new id and get lost writes back after a fail-over to a standby that lagged', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'old', 'kept');
      await cluster.settle();
      const former = cluster.storeId('eu-1');
      await cluster.put('eu-2', 'young', 'one');
      await cluster.time.sleep(100);
      const { sequence } = database(cluster).state;
      database(cluster).failOver();
      expect(database(cluster).state.sequence).toBeLessThan(sequence);
      await cluster.settle();
      expect(cluster.storeId('eu-1')).not.toBe(former);
      expect(cluster.storeId('eu-2')).toBe(cluster.storeId('eu-1'));
      for (const node of ['eu-1', 'eu-2', 'us-1']) {
        expect(await cluster.get(node, 'young')).toEqual(['one']);
        expect(await cluster.get(node, 'old')).toEqual(['kept']);
        expect(cluster.node(node).metrics().isFilled).toBe(true);
      }
    }));

  it.each([500, 700, 1_000, 1_500, 5_000])(
    'get back writes that only one region has, if that is reached %i ms after a start on a restored database',
    (reachedAfterMs) =>
      onCluster(ONE_SHARED, async (cluster) => {
        const euNodes = ['eu-1', 'eu-2'];
        await cluster.put('eu-1', 'old', 'kept');
        await cluster.settle();
        const former = cluster.storeId('eu-1');
        for (const node of euNodes) cluster.split(node, 'us-1');
        await cluster.put('eu-1', 'young', 'one');
        await cluster.time.sleep(300);
        for (const node of euNodes) cluster.crash(node);
        database(cluster).failOver();
        await cluster.settle();
        expect(await cluster.get('ap-1', 'young')).toEqual(['one']);
        expect(await cluster.get('us-1', 'young')).toEqual([]);
        cluster.heal();
        cluster.passes = (from, to) =>
          !(from === 'ap-1' && to.startsWith('eu')) && !(from.startsWith('eu') && to === 'ap-1');
        for (const node of euNodes) await cluster.start(node);
        const writing = cluster.put('eu-1', 'new', 'value', { timeoutMs: 10_000 });
        // Records of others take sequences too. They must not hide that the store lost some.
        const reachedAtMs = cluster.time.nowMs + reachedAfterMs;
        for (let at = 0; cluster.time.nowMs < reachedAtMs; at++) {
          cluster.put('us-1', `more-${at}`, 'x', { level: 'quorum' }).catch(() => undefined);
          await cluster.time.sleep(50);
        }
        cluster.passes = () => true;
        expect((await writing).head.receipt.store).not.toBe(former);
        await cluster.time.sleep(30_000);
        for (const node of ['us-1', 'ap-1', ...euNodes]) {
          expect(await cluster.get(node, 'young')).toEqual(['one']);
          expect(await cluster.get(node, 'new')).toEqual(['value']);
        }
        expect(cluster.node('eu-1').metrics().isFilled).toBe(true);
      }),
  );

  it('report after a fail-over that what they show is older', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster.settle();
      const writtenAtMs = cluster.time.nowMs;
      await cluster.put('us-1', 'young', 'one', { in: 'near' });
      await cluster.time.sleep(3_000);
      expect(await cluster.get('eu-1', 'young', { in: 'near' })).toEqual(['one']);
      for (const eu of ['eu-1', 'eu-2']) for (const other of ['us-1', 'ap-1']) cluster.split(eu, other);
      database(cluster).failOver();
      await cluster.time.sleep(1_000);
      for (const eu of ['eu-1', 'eu-2']) {
        const { values, head } = await cluster.node(eu).service.keyValues.get('near', 'young', optionsOf());
        expect(values).toEqual([]);
        const { stalenessMs } = head.receipt;
        if (stalenessMs !== null) expect(stalenessMs).toBeGreaterThanOrEqual(cluster.time.nowMs - writtenAtMs);
      }
    }));

  it.each(
    (['eventual', 'session', 'quorum', 'strong'] as const).flatMap((level) => [
      { level, silent: ['us-1', 'ap-1'] },
      { level, silent: ['ap-1'] },
    ]),
  )(
    'respond at level $level when the time of the request is over, with the database away and $silent silent',
    ({ level, silent }) =>
      onCluster(ONE_SHARED, async (cluster) => {
        const node = cluster.node('eu-1');
        await node.service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
        const { head } = await cluster.put('us-1', 'key', 'one', { level: 'session' });
        await cluster.settle();
        const session = head.session;
        const range = { prefix: '', limit: 10 };
        const value = { body: new Uint8Array(1), contentType: 'text/plain' };
        const asks = {
          get: async (options: RequestOptions) => node.service.keyValues.get('default', 'key', options),
          'get of a register': async (options: RequestOptions) => node.service.keyValues.get('exact', 'key', options),
          list: (options: RequestOptions) => node.service.listing.list('default', range, options),
          put: (options: RequestOptions) => node.service.keyValues.put('default', 'key', value, undefined, options),
          create: (options: RequestOptions) =>
            level === 'strong'
              ? node.service.keyValues.create('exact', `new-${options.timeoutMs}`, value, undefined, options)
              : node.service.keyValues.create('default', 'key', value, undefined, options),
          delete: (options: RequestOptions) =>
            node.service.keyValues.delete('default', 'key', head.context, { ...options, rejectsOverlap: false }),
          // Each another key, because changes of the same key wait for each other.
          'put of a register': (options: RequestOptions) =>
            node.service.keyValues.put('exact', `key-${options.timeoutMs}`, value, undefined, options),
        };
        // Its peers are silent, which it has not noticed yet.
        cluster.passes = (from, to) => !silent.includes(from) && !silent.includes(to);
        database(cluster).stop();
        const startedAtMs = cluster.time.nowMs;
        const took = await Promise.all(
          [100, 700].flatMap((timeoutMs) =>
            Object.entries(asks).map(async ([name, ask]) => {
              const code = await codeOf(ask(optionsOf({ level, session, timeoutMs })));
              if (silent.length > 1)
                expect(code, `${name}, ${timeoutMs} ms`).toMatch(/UNAVAILABLE|UNKNOWN|NOT_COVERED/u);
              return { name, timeoutMs, lateMs: cluster.time.nowMs - startedAtMs - timeoutMs };
            }),
          ),
        );
        expect(took.filter(({ lateMs }) => lateMs > 20)).toEqual([]);
      }),
  );

  it('notice a lost transaction of which the node that writes next was only notified', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'old', 'kept');
      await cluster.settle();
      const former = cluster.storeId('eu-1');
      await cluster.put('eu-1', 'young', 'one');
      for (let waited = 0; waited < 150 && (await cluster.get('us-1', 'young')).length === 0; waited += 5)
        await cluster.time.sleep(5);
      database(cluster).failOver();
      const written = await codeOf(cluster.put('eu-2', 'other', 'acknowledged'));
      await cluster.settle();
      expect(cluster.storeId('eu-2')).not.toBe(former);
      expect(await cluster.get('eu-1', 'young')).toEqual(['one']);
      for (const node of ['us-1', 'ap-1'])
        expect(await cluster.get(node, 'other')).toEqual(written === 'no error' ? ['acknowledged'] : []);
    }));

  it('notice a lost transaction of which the node that writes next was not notified', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'old', 'kept');
      await cluster.settle();
      const former = cluster.storeId('eu-1');
      let unheard = 0;
      cluster.passes = (_from, _to, message) => {
        if (message.kind !== 'committed') return true;
        unheard += 1;
        return false;
      };
      await cluster.put('eu-1', 'young', 'one');
      expect(unheard).toBeGreaterThan(0);
      cluster.passes = () => true;
      database(cluster).failOver();
      const written = await codeOf(cluster.put('eu-2', 'other', 'acknowledged'));
      await cluster.settle();
      expect(cluster.storeId('eu-2')).not.toBe(former);
      for (const node of ['us-1', 'ap-1'])
        expect(await cluster.get(node, 'other')).toEqual(written === 'no error' ? ['acknowledged'] : []);
    }));

  it('notice a lost transaction of a node that the one which writes next cannot reach', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'old', 'kept');
      for (const node of ['eu-1', 'us-1', 'ap-1']) cluster.split('eu-2', node);
      await cluster.time.sleep(5_100);
      await cluster.put('eu-1', 'young', 'one');
      await cluster.time.sleep(100);
      database(cluster).failOver();
      const written = await codeOf(cluster.put('eu-2', 'other', 'acknowledged'));
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      for (const node of ['eu-1', 'us-1', 'ap-1'])
        expect(await cluster.get(node, 'other')).toEqual(written === 'no error' ? ['acknowledged'] : []);
    }));

  it('go on writing if the other does not report which transactions it knows', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.put('eu-1', 'old', 'kept');
      await cluster.settle();
      cluster.passes = (from, to) => !(from.startsWith('eu') && to.startsWith('eu'));
      // Connections break, and nothing is lost.
      database(cluster).stop();
      database(cluster).isDown = false;
      const startedAtMs = cluster.time.nowMs;
      await cluster.put('eu-2', 'key', 'two');
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(1_200);
    }));

  it('are one follower for other stores, which do not take their disks for older when the nodes take turns', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      const follower = followerOf(cluster, 'us-1');
      await cluster.put('us-1', 'a', '1');
      await cluster.put('ap-1', 'b', '1');
      await cluster.settle();
      const ids = ['us-1', 'ap-1'].map((node) => cluster.storeId(node));
      cluster.crash(follower());
      await cluster.time.sleep(5_000);
      expect(['us-1', 'ap-1'].map((node) => cluster.storeId(node))).toEqual(ids);
    }));

  it.each([
    ['it goes on', false],
    ['it has asked anew while it waited for its turn', true],
  ])(
    'claim nothing that neither has taken in, of what waited for one while the other followed, where %s',
    (_how, asksAnew) =>
      onCluster(ONE_SHARED, async (cluster) => {
        const { time, simulated } = cluster;
        const follower = followerOf(cluster, 'us-1');
        await cluster.put('us-1', 'probe', 'x');
        await cluster.settle();
        const first = follower();
        const second = first === 'eu-1' ? 'eu-2' : 'eu-1';
        const links = { toFirst: false, fromAp: false, toSecond: Number.POSITIVE_INFINITY };
        let batches = 0;
        cluster.passes = (from, to, message) => {
          if (message.kind !== 'replicationBatch') return true;
          if (from === 'us-1' && to === first) return links.toFirst;
          if (from === 'us-1' && to === second) return ++batches <= links.toSecond;
          return from === 'ap-1' && to === 'us-1' && links.fromAp;
        };
        const news = async (value: string): Promise<void> => {
          links.fromAp = false;
          await cluster.put('ap-1', 'key', value);
          links.fromAp = true;
        };
        // The first cannot take in this; what comes after it waits at its door while it stands still.
        await cluster.put('us-1', 'key', 'from us');
        links.toFirst = true;
        await cluster.put('us-1', 'next', 'x');
        links.toFirst = false;
        simulated.pause(cluster.member(first));
        // The row moves up.
        await news('from ap');
        await time.sleep(300);
        for (let at = 0; at < 40; at++) await cluster.put('us-1', `more-${at}`, 'x');
        await news('from ap, later');
        await time.sleep(1_000);
        // The second follows. The end of its walk is late.
        links.toSecond = batches + 1;
        for (const untilMs = time.nowMs + 8_000; time.nowMs < untilMs && batches < links.toSecond;) await time.sleep(5);
        await time.sleep(400);
        const turn = asksAnew ? database(cluster).lock(() => undefined) : undefined;
        simulated.resume(cluster.member(first));
        if (turn) {
          await time.sleep(20);
          const { transport } = cluster.member(first).process ?? {};
          const { store } = cluster.member('us-1').process ?? {};
          const greeting = encodeMessage({
            kind: 'hello',
            storeName: storeNameOf(store!.id),
            storeId: store!.id,
            sequence: store!.sequence,
            isBootstrapped: true,
            claims: [],
          });
          transport?.handler?.onMessage(cluster.member('us-1').name, greeting);
          database(cluster).release(turn);
        }
        await time.sleep(300);
        cluster.passes = () => true;
        await cluster.settle();
        await time.sleep(30_000);
        const shown = async (node: string) => [...(await cluster.get(node, 'key'))].sort();
        expect(await shown('us-1')).toContain('from us');
        expect(await shown('eu-1')).toEqual(await shown('us-1'));
      }),
  );
});

describe('a database that is away', () => {
  const keysIn = async (cluster: TestCluster, node: string, namespace: string, timeoutMs: number) => {
    const range = { prefix: '', limit: 10 };
    const { items } = await cluster.node(node).service.listing.list(namespace, range, optionsOf({ timeoutMs }));
    return items.map(({ key }) => key);
  };

  it('is replaced by other replicas, also while its store is being bootstrapped', () =>
    onCluster({ us: 1, eu: { sharing: 2 }, ap: 1 }, async (cluster) => {
      await cluster.put('us-1', 'key', 'one');
      await cluster.settle();
      await cluster.put('eu-2', 'young', 'one');
      await cluster.time.sleep(100);
      cluster.passes = (_from, to, message) => !(to.startsWith('eu') && message.kind === 'replicationBatch');
      database(cluster).failOver();
      await cluster.time.sleep(5_000);
      expect(cluster.node('eu-1').metrics().isFilled).toBe(false);
      database(cluster).isDown = true;
      const askedAtMs = cluster.time.nowMs;
      expect(await cluster.get('eu-1', 'key', { timeoutMs: 1_000 })).toEqual(['one']);
      expect(cluster.time.nowMs - askedAtMs).toBeLessThan(1_000);
      expect(await keysIn(cluster, 'eu-1', 'default', 5_000)).toContain('key');
      database(cluster).isDown = false;
    }));

  it('is reported by all nodes: its nodes are up, and the state of its store is unknown', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      const standing = async (node: string) =>
        (await cluster.node(node).service.status.regions())
          .find(({ name }) => name === 'eu')
          ?.nodes.map(({ reachable, keys }) => [reachable, keys]);
      database(cluster).isDown = true;
      await cluster.time.sleep(5_000);
      const askedAtMs = cluster.time.nowMs;
      expect(await standing('us-1')).toEqual([
        [true, null],
        [true, null],
      ]);
      // A round trip to the others, and no waiting.
      expect(cluster.time.nowMs - askedAtMs).toBeLessThan(500);
      expect(cluster.node('eu-1').metrics().isWritable).toBe(false);
      database(cluster).isDown = false;
      await cluster.time.sleep(5_000);
      expect(await standing('us-1')).toEqual([
        [true, 0],
        [true, 0],
      ]);
      expect(cluster.node('eu-1').metrics().isWritable).toBe(true);
    }));

  it.each(['eventual', 'session', 'quorum', 'strong'] as const)(
    'has writes at level %s made in another region, and takes them in once it is back',
    (level) =>
      onCluster(ONE_SHARED, async (cluster) => {
        await cluster.put('eu-1', 'key', 'before');
        await cluster.settle();
        database(cluster).isDown = true;
        await cluster.time.sleep(2_000);
        const written = await cluster.put('eu-2', 'key', 'meanwhile', { level, timeoutMs: 1_000 });
        expect(written.existed).toBe(true);
        expect(written.head.receipt.region).not.toBe('eu');
        const { session } = written.head;
        expect(await cluster.get('eu-2', 'key', { level: 'session', session })).toEqual(['meanwhile']);
        database(cluster).isDown = false;
        await cluster.settle();
        expect(await cluster.get('eu-1', 'key')).toEqual(['meanwhile']);
        expect((await cluster.put('eu-1', 'key', 'after')).head.receipt.region).toBe('eu');
      }),
  );

  it('has a write made in another region that began before the node noticed', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      database(cluster).stop();
      const written = await cluster.put('eu-2', 'key', 'value', { timeoutMs: 5_000 });
      expect(written.head.receipt.region).not.toBe('eu');
    }));

  it('makes its nodes ask others for strong keys, also for reads at local latency', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
      await cluster.settle();
      await cluster.put('eu-1', 'key', 'value', { in: 'exact' });
      await cluster.settle();
      database(cluster).isDown = true;
      for (const node of ['eu-1', 'eu-2'])
        expect(await cluster.get(node, 'key', { in: 'exact', timeoutMs: 1_000 })).toEqual(['value']);
      database(cluster).isDown = false;
    }));

  it('counts in no majority, so requests that need it are rejected at once', () =>
    onCluster({ us: 1, eu: { sharing: 2 }, ap: 2 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('two', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster
        .node('us-1')
        .service.namespaces.put('exact', { placement: { us: 1, eu: 1 }, mode: 'strong' }, optionsOf());
      await cluster.settle();
      database(cluster).isDown = true;
      await cluster.time.sleep(3_000);
      const askedAtMs = cluster.time.nowMs;
      const rejected = async (node: string, namespace: string) => {
        const level = namespace === 'exact' ? 'strong' : 'quorum';
        const of = { in: namespace, level } as const;
        expect(await codeOf(cluster.put(node, 'key', 'value', of))).toBe('QUORUM_UNAVAILABLE');
        expect(await codeOf(cluster.get(node, 'key', of))).toBe('QUORUM_UNAVAILABLE');
      };
      for (const namespace of ['two', 'exact']) for (const node of ['us-1', 'eu-1']) await rejected(node, namespace);
      expect(cluster.time.nowMs - askedAtMs).toBeLessThan(1_000);
      expect(await cluster.get('us-1', 'key', { in: 'two' })).toEqual([]);
      database(cluster).isDown = false;
    }));

  it.each(['quorum', 'strong'] as const)('is waited for at level %s where it has the only replica', (level) =>
    onCluster(ONE_SHARED, async (cluster) => {
      const mode = level === 'strong' ? 'strong' : 'eventual';
      await cluster.node('eu-1').service.namespaces.put('here', { mode, placement: { eu: 1 } }, optionsOf());
      await cluster.settle();
      await cluster.put('eu-1', 'key', 'one', { in: 'here' });
      for (const node of ['eu-1', 'eu-2', 'us-1']) {
        database(cluster).isDown = true;
        await cluster.time.sleep(2_500);
        cluster.time.at(1_000, () => {
          database(cluster).isDown = false;
        });
        const asked = { in: 'here', level, timeoutMs: 5_000 } as const;
        expect(await cluster.get(node, 'key', asked)).toEqual(['one']);
      }
    }),
  );

  it('rejects writes if no other region has the key', () =>
    onCluster(ONE_SHARED, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('here', { placement: { eu: 1 } }, optionsOf());
      await cluster.settle();
      database(cluster).isDown = true;
      await cluster.time.sleep(2_000);
      const rejected = cluster.put('eu-1', 'key', 'value', { in: 'here', timeoutMs: 20_000 });
      expect(await codeOf(rejected)).toBe('STORE_UNAVAILABLE');
      database(cluster).isDown = false;
      await cluster.time.sleep(5_000);
      await cluster.put('eu-1', 'key', 'value', { in: 'here' });
    }));

  it('is left out of listings through other regions', () =>
    onCluster({ eu: { sharing: 2 }, us: 1, ap: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('two', { placement: { eu: 1, ap: 1 } }, optionsOf());
      await cluster.settle();
      await cluster.put('us-1', 'key', 'one', { in: 'two' });
      await cluster.settle();
      database(cluster).isDown = true;
      await cluster.time.sleep(3_000);
      expect(await keysIn(cluster, 'us-1', 'two', 1_000)).toEqual(['key']);
      database(cluster).isDown = false;
    }));

  it('is waited for in listings if nobody else has the keys', () =>
    onCluster({ eu: { sharing: 2 } }, async (cluster) => {
      await cluster.put('eu-1', 'key', 'one');
      await cluster.settle();
      database(cluster).isDown = true;
      cluster.time.at(1_500, () => {
        database(cluster).isDown = false;
      });
      expect(await keysIn(cluster, 'eu-1', 'default', 2_000)).toEqual(['key']);
    }));
});
