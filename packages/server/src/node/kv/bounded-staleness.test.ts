// @module-tag ci

import type { Message } from '@meridian/core/protocol/messages';
import { decoded } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS, valuesOf } from '../cluster.testing.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX } from '../runtime/limits.ts';
import type { RequestOptions } from '../service/request.ts';
import { isAccept } from '../strong/registers/register-messages.testing.ts';

const BOUND_MS = 2_000;
const NODES = ['us-1', 'eu-1', 'ap-1'] as const;
const bounded = (more: Partial<RequestOptions> = {}) =>
  optionsOf({ maxStalenessMs: BOUND_MS, isDefaultLevel: true, ...more });

/** The key has the value `0` everywhere. */
const onNamespace = (
  mode: 'eventual' | 'strong',
  play: (cluster: TestCluster) => Promise<void>,
  regions = THREE_REGIONS,
) =>
  onCluster(regions, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('prices', { mode }, optionsOf());
    await cluster.put('us-1', 'key', '0', { in: 'prices' });
    await cluster.settle();
    await play(cluster);
  });

async function read(cluster: TestCluster, node: string, more?: Partial<RequestOptions>) {
  const response = await cluster.node(node).service.keyValues.get('prices', 'key', bounded(more));
  return { values: valuesOf(response), ...response.head.receipt };
}

async function list(cluster: TestCluster, node: string) {
  const { items, receipt } = await cluster
    .node(node)
    .service.listing.list('prices', { prefix: '', limit: 10 }, bounded());
  return {
    values: items.flatMap(({ values }) => values.map(({ body }) => new TextDecoder().decode(body))),
    ...receipt,
  };
}

describe.each(['eventual', 'strong'] as const)('a read with a bound on its staleness, in mode %s', (mode) => {
  it('is served in its own region', () =>
    onNamespace(mode, async (cluster) => {
      for (const reading of mode === 'strong' ? [read] : [read, list])
        expect(await reading(cluster, 'ap-1')).toMatchObject({
          values: ['0'],
          node: 'ap-1',
          level: 'eventual',
          rounds: 0,
        });
    }));

  it('goes to another region while one link is broken', () =>
    onNamespace(mode, async (cluster) => {
      cluster.split('us-1', 'ap-1');
      await cluster.settle();
      await cluster.put('us-1', 'key', '1', { in: 'prices' });
      await cluster.settle();
      const { values, hops, stalenessMs } = await read(cluster, 'ap-1');
      expect([values, hops.map(({ node }) => node)]).toEqual([['1'], expect.arrayContaining(['eu-1'])]);
      expect(stalenessMs).toBeLessThanOrEqual(BOUND_MS);
    }));

  it('fails in a region that has been cut off for longer', () =>
    onNamespace(mode, async (cluster) => {
      for (const other of ['us-1', 'eu-1']) cluster.split(other, 'ap-1');
      await cluster.settle();
      for (const reading of [read, list])
        expect(await codeOf(reading(cluster, 'ap-1'))).toBe(mode === 'strong' ? 'QUORUM_UNAVAILABLE' : 'TOO_STALE');
      expect(await read(cluster, 'ap-1', { maxStalenessMs: 60_000 })).toMatchObject({ values: ['0'], rounds: 0 });
    }));

  it.each([1, 2, 3])('misses no older write while links break and nodes start anew, with seed %i', (seed) =>
    onNamespace(mode, async (cluster) => {
      const random = new SeededRandom(seed);
      const anyNode = () => NODES[random.below(NODES.length)] as string;
      const acknowledgedAtMs = new Map([[0, 0]]);
      let answered = 0;
      for (let step = 1; step <= 300; step++) {
        const [one, other, dice] = [anyNode(), anyNode(), random.share()];
        if (dice < 0.08 && one !== other) cluster.split(one, other);
        else if (dice > 0.94) cluster.heal();
        else if (dice > 0.93) {
          cluster.crash(one);
          await cluster.start(one);
        } else if (dice < 0.4)
          await cluster.put('us-1', 'key', `${step}`, { in: 'prices' }).then(
            () => acknowledgedAtMs.set(step, cluster.time.nowMs),
            () => undefined,
          );
        await cluster.time.sleep(300);
        const due = [...acknowledgedAtMs].filter(([, atMs]) => atMs < cluster.time.nowMs - BOUND_MS);
        const found = await (step % 3 === 0 ? list : read)(cluster, other).catch(() => undefined);
        if (!found) continue;
        answered += 1;
        expect(Math.max(...found.values.map(Number))).toBeGreaterThanOrEqual(Math.max(...due.map(([value]) => value)));
        expect(found.stalenessMs).toBeLessThanOrEqual(BOUND_MS);
      }
      expect(answered).toBeGreaterThan(100);
    }),
  );
});

it.each([true, false])(
  'sees a strong write whose notice found no room on the link, if the acceptance arrived: %s',
  (hasAccepted) =>
    onNamespace('strong', async (cluster) => {
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      const hasRoom = (message: Message) => message.kind !== 'chosen' && (hasAccepted || !isAccept(message));
      network.send = (from, to, wire) => (to !== 'ap-1' || hasRoom(decoded(wire))) && send(from, to, wire);
      await cluster.put('us-1', 'key', '1', { in: 'prices' });
      await cluster.time.sleep(BOUND_MS + 100);
      for (const reading of [list, read]) expect((await reading(cluster, 'ap-1')).values).toEqual(['1']);
    }),
);

it.each([true, false])(
  'sees a strong write whose notice was lost on the way, if the acceptance arrived: %s',
  (hasAccepted) =>
    onNamespace('strong', async (cluster) => {
      const { network } = cluster.simulated;
      network.isLost = (_from, to, message) =>
        to === 'ap-1' && (message.kind === 'chosen' || (!hasAccepted && isAccept(message)));
      await cluster.put('us-1', 'key', '1', { in: 'prices' });
      await cluster.time.sleep(BOUND_MS + 100);
      expect(
        (await read(cluster, 'ap-1', { maxStalenessMs: undefined, level: 'eventual', isDefaultLevel: false }))
          .stalenessMs,
      ).toBeGreaterThan(BOUND_MS);
      expect((await read(cluster, 'ap-1')).values).toEqual(['1']);
      await cluster.time.sleep(2 * CHOSEN_VALUE_DELAY_MS_MAX);
      expect(await read(cluster, 'ap-1')).toMatchObject({ values: ['1'], rounds: 0 });
    }),
);

it('says how stale it is if the notice of a strong write comes late, and its value later', () =>
  onNamespace('strong', async (cluster) => {
    const { time, simulated } = cluster;
    const [stall, arrival] = [time.sleep(BOUND_MS + 500), time.sleep(2 * BOUND_MS)];
    simulated.network.heldUntil = (from, to, message) =>
      from !== 'us-1' || to !== 'ap-1' ? undefined : isAccept(message) ? arrival : stall;
    await cluster.put('us-1', 'key', '1', { in: 'prices' });
    await stall;
    await time.sleep(10);
    const { keyValues, listing } = cluster.node('ap-1').service;
    const eventual = optionsOf({ level: 'eventual' });
    const response = await keyValues.get('prices', 'key', eventual);
    const page = await listing.list('prices', { prefix: '', limit: 10 }, eventual);
    expect(valuesOf(response)).toEqual(['0']);
    for (const { stalenessMs } of [response.head.receipt, page.receipt]) expect(stalenessMs).toBeGreaterThan(BOUND_MS);
    expect((await read(cluster, 'ap-1')).values).toEqual(['1']);
  }));

it('sees a strong write of another node of its own store, whose messages are held up', () =>
  onNamespace(
    'strong',
    async (cluster) => {
      expect(await read(cluster, 'us-2')).toMatchObject({ values: ['0'], rounds: 0 });
      const { time, simulated } = cluster;
      const held = time.sleep(2 * BOUND_MS);
      simulated.network.heldUntil = (from, to) => (from === 'us-1' && to === 'us-2' ? held : undefined);
      await cluster.put('us-1', 'new', '1', { in: 'prices' });
      await time.sleep(BOUND_MS + 100);
      const { keyValues } = cluster.node('us-2').service;
      const { values, head } = await keyValues.get('prices', 'new', optionsOf({ level: 'eventual' }));
      expect([values, head.receipt.stalenessMs]).toEqual([[], expect.toSatisfy((ms) => ms > BOUND_MS)]);
      expect(valuesOf(await keyValues.get('prices', 'new', bounded()))).toEqual(['1']);
    },
    { ...THREE_REGIONS, us: { sharing: 2 } },
  ));

it('sees a strong write from the time of a broken link, if its proposer cannot write that it is chosen', () =>
  onNamespace('strong', async (cluster) => {
    cluster.split('us-1', 'ap-1');
    await cluster.settle();
    await cluster.put('us-1', 'key', '1', { in: 'prices' });
    cluster.disk('us-1').failureShare = 1;
    cluster.heal();
    await cluster.time.sleep(2 * CHOSEN_VALUE_DELAY_MS_MAX);
    expect((await read(cluster, 'ap-1')).values).toEqual(['1']);
    cluster.disk('us-1').failureShare = 0;
    await cluster.time.sleep(2 * CHOSEN_VALUE_DELAY_MS_MAX);
    expect(await read(cluster, 'ap-1')).toMatchObject({ values: ['1'], rounds: 0 });
  }));

it('sees a strong write of a node that is out of reach, while another node of the same store reports', () =>
  onNamespace(
    'strong',
    async (cluster) => {
      cluster.split('us-1', 'ap-1');
      await cluster.settle();
      await cluster.put('us-1', 'key', '1', { in: 'prices' });
      await cluster.time.sleep(BOUND_MS + 100);
      expect((await read(cluster, 'ap-1')).values).toEqual(['1']);
      await cluster.time.sleep(2 * CHOSEN_VALUE_DELAY_MS_MAX);
      const longer = { maxStalenessMs: CHOSEN_VALUE_DELAY_MS_MAX + BOUND_MS };
      expect(await read(cluster, 'ap-1', longer)).toMatchObject({ values: ['1'], rounds: 0 });
    },
    { ...THREE_REGIONS, us: { sharing: 2 } },
  ));

it('rejects a bound with a majority in an eventual namespace, which may lack writes of any age', () =>
  onNamespace('eventual', async (cluster) => {
    expect(await codeOf(read(cluster, 'us-1', { level: 'quorum', isDefaultLevel: false }))).toBe('INVALID_PARAMETER');
  }));

it("serves any bound at every node, if the key's only replica responds", () =>
  onCluster({ us: 3 }, async (cluster) => {
    const definition = { mode: 'eventual', placement: { us: 1 }, partitionBy: 'namespace' } as const;
    await cluster.node('us-1').service.namespaces.put('prices', definition, optionsOf());
    await cluster.put('us-1', 'key', '0', { in: 'prices' });
    await cluster.settle();
    for (const node of ['us-1', 'us-2', 'us-3']) {
      expect(await read(cluster, node, { maxStalenessMs: 0 })).toMatchObject({ values: ['0'], stalenessMs: 0 });
      const options = bounded({ maxStalenessMs: 0 });
      const page = await cluster.node(node).service.listing.list('prices', { prefix: '', limit: 10 }, options);
      expect([page.items.length, page.receipt.stalenessMs]).toEqual([1, 0]);
    }
  }));
