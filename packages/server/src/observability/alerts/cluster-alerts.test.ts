// @module-tag ci

import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { layoutOf, onCluster, type Regions, type TestCluster, THREE_REGIONS } from '../../node/cluster.testing.ts';
import { changeTo, startNew } from '../../node/layout/rebalance/changing-cluster.testing.ts';
import type { alertMessage } from './alert-message.ts';
import { ClusterAlerts } from './cluster-alerts.ts';

const MINUTE = 60_000;

type Message = ReturnType<typeof alertMessage>;

interface Called {
  readonly by: string;
  readonly atMs: number;
  readonly message: Message | undefined;
}

/** What receivers got, and what they do with it. */
class Receivers {
  readonly called: Called[] = [];
  /** Rejects if the call fails. */
  answer: (by: string) => Promise<void> = () => Promise.resolve();

  /** Each message as its text. */
  get texts(): readonly string[] {
    return this.called.flatMap(({ message }) => (message ? [message.text] : []));
  }

  get beats(): readonly Called[] {
    return this.called.filter(({ message }) => !message);
  }
}

async function watched(
  regions: Regions,
  play: (cluster: TestCluster, receivers: Receivers) => Promise<void>,
): Promise<void> {
  const receivers = new Receivers();
  const prepare = (cluster: TestCluster): void => {
    cluster.simulated.alertsOf = ({ name: node, region }, clock) => {
      const call = async (_signal: AbortSignal, message?: object): Promise<void> => {
        receivers.called.push({ by: node, atMs: cluster.time.nowMs, message: message as Message | undefined });
        await receivers.answer(node);
      };
      const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
      const options = { node, region, clock, log, cluster: 'shop', hashes: xxh3Hashes };
      return new ClusterAlerts({ ...options, webhook: call, heartbeat: call });
    };
  };
  await onCluster(regions, (cluster) => play(cluster, receivers), prepare);
}

function ignore(): void {}

describe('the alerts of a cluster', () => {
  it('say once that a region is away, and once that it is back', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      cluster.crash('ap-1');
      await cluster.time.sleep(4 * MINUTE);
      expect(receivers.texts).toEqual([]);
      await cluster.time.sleep(3 * MINUTE);
      expect(receivers.texts).toEqual(['shop: ap cannot be reached from another region']);
      await cluster.start('ap-1');
      await cluster.time.sleep(3 * MINUTE);
      expect(receivers.texts).toEqual([
        'shop: ap cannot be reached from another region',
        'shop: over: ap cannot be reached from another region',
      ]);
      const [begun, ended] = receivers.called.flatMap(({ message }) => message?.alerts ?? []);
      expect(begun).toMatchObject({
        status: 'firing',
        labels: { alertname: 'MeridianRegionAway', severity: 'page', cluster: 'shop', peer_region: 'ap' },
        endsAt: '0001-01-01T00:00:00Z',
      });
      expect(ended).toMatchObject({ status: 'resolved', startsAt: begun?.startsAt, fingerprint: begun?.fingerprint });
    }));

  it.each([
    ['us-1', 'eu-1'],
    ['us-1', 'ap-1'],
    ['eu-1', 'ap-1'],
  ])('begin and end once if %s and %s cannot reach each other, but a third region reaches both', (one, other) =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      cluster.split(one, other);
      await cluster.time.sleep(15 * MINUTE);
      const begun = receivers.texts.flatMap((text) => text.split('\n'));
      expect(begun.length).toBeGreaterThan(0);
      expect(new Set(begun).size).toBe(begun.length);
      cluster.heal();
      await cluster.time.sleep(5 * MINUTE);
      const ended = receivers.texts.flatMap((text) => text.split('\n')).slice(begun.length);
      expect(ended.toSorted()).toEqual(begun.map((line) => line.replace('shop: ', 'shop: over: ')).toSorted());
    }),
  );

  it('name a dead node of a region that is up, and go on when the sender dies', () =>
    watched({ us: 2, eu: 3 }, async (cluster, receivers) => {
      receivers.answer = () => cluster.time.sleep(1_000);
      cluster.crash('eu-2');
      for (let seconds = 0; seconds < 420 && receivers.texts.length === 0; seconds++) await cluster.time.sleep(1_000);
      await cluster.time.sleep(2_000);
      expect(receivers.texts).toEqual(['shop: eu-2 does not respond to the other nodes']);
      const sender = receivers.called.findLast(({ message }) => message)?.by ?? '';
      cluster.crash(sender);
      await cluster.time.sleep(7 * MINUTE);
      // The others know what it has sent.
      const [, ...later] = receivers.texts;
      expect(later).toHaveLength(1);
      expect(later[0]).toMatch(/still: eu-2 does not respond to the other nodes$/);
      expect(receivers.called.at(-1)?.by).not.toBe(sender);
    }));

  it('need more than two nodes that do not reach each other, while others reach both', () =>
    watched({ us: 1, eu: 2, ap: 1 }, async (cluster, receivers) => {
      cluster.split('us-1', 'eu-2');
      await cluster.time.sleep(10 * MINUTE);
      expect(receivers.texts).toEqual([]);
    }));

  it('do not come from nodes that are not in the layout yet, or no longer', () =>
    watched({ us: 2, eu: 1, ap: 1 }, async (cluster, receivers) => {
      await changeTo(cluster, THREE_REGIONS);
      await startNew(cluster, layoutOf({ us: 1, eu: 2, ap: 1 }).regions);
      receivers.called.length = 0;
      await cluster.time.sleep(10 * MINUTE);
      expect(receivers.texts).toEqual([]);
      const members = ['us-1', 'eu-1', 'ap-1'];
      expect(receivers.beats.filter(({ by }) => !members.includes(by))).toEqual([]);
      for (const node of ['us-2', 'eu-2']) expect(cluster.node(node).metrics().peers).toEqual([]);
    }));

  it('outlive the restart of the node that they concern', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      cluster.disk('us-1').isFull = true;
      await cluster.put('us-1', 'key', 'value').catch(ignore);
      await cluster.time.sleep(2 * MINUTE);
      const text = 'shop: us-1 rejects writes: its disk is full, failing or stalled, or its database does not respond';
      expect(receivers.texts).toContain(text);
      const before = receivers.texts.length;
      cluster.crash('us-1');
      await cluster.time.sleep(20_000);
      await cluster.start('us-1');
      await cluster.put('us-1', 'key', 'value').catch(ignore);
      await cluster.time.sleep(3 * MINUTE);
      expect(receivers.texts.slice(before)).toEqual([]);
    }));

  it('are not over because the node that they concern is away', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      cluster.disk('us-1').isFull = true;
      await cluster.put('us-1', 'key', 'value').catch(ignore);
      await cluster.time.sleep(2 * MINUTE);
      cluster.crash('us-1');
      await cluster.time.sleep(20 * MINUTE);
      expect(receivers.texts).toHaveLength(2);
      expect(receivers.texts.at(-1)).toMatch(/^shop: us cannot be reached .*\nshop: still: us-1 rejects writes/);
      cluster.disk('us-1').isFull = false;
      await cluster.start('us-1');
      await cluster.time.sleep(2 * MINUTE);
      expect(receivers.texts.slice(2).join('\n')).toContain('shop: over: us-1 rejects writes');
    }));

  it('arrive through another node if one does not reach the receiver', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      await cluster.time.sleep(2 * MINUTE);
      const failing = receivers.called.at(-1)?.by;
      receivers.answer = (by) => (by === failing ? Promise.reject(new Error('refused')) : Promise.resolve());
      cluster.disk('us-1').isFull = true;
      await cluster.put('us-1', 'key', 'value').catch(ignore);
      await cluster.time.sleep(3 * MINUTE);
      const arrived = receivers.called.filter(({ by, message }) => by !== failing && message);
      expect(arrived).toHaveLength(1);
    }));

  it('try a dead receiver ever more seldom, and hold up nothing', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      receivers.answer = () => Promise.reject(new Error('refused'));
      cluster.disk('us-1').isFull = true;
      await cluster.put('us-1', 'key', 'value').catch(ignore);
      await cluster.time.sleep(15 * MINUTE);
      receivers.called.length = 0;
      await cluster.time.sleep(5 * MINUTE);
      expect(receivers.called.length).toBeGreaterThan(0);
      // Each of three nodes every five minutes, for both receivers.
      expect(receivers.called.length).toBeLessThanOrEqual(6);
      await cluster.put('eu-1', 'key', 'value');
    }));

  it('are sent once at a time to a receiver that does not respond', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      await cluster.time.sleep(MINUTE);
      receivers.answer = () => new Promise(() => {});
      receivers.called.length = 0;
      await cluster.time.sleep(5 * MINUTE);
      expect(receivers.called).toHaveLength(1);
      await cluster.put('eu-1', 'key', 'value');
    }));

  it('include a call each minute, unless somebody should wake up', () =>
    watched(THREE_REGIONS, async (cluster, receivers) => {
      receivers.called.length = 0;
      await cluster.time.sleep(10 * MINUTE);
      expect(receivers.beats.length).toBeGreaterThanOrEqual(9);
      expect(receivers.beats.length).toBeLessThanOrEqual(11);
      expect(new Set(receivers.beats.map(({ by }) => by)).size).toBe(1);
      cluster.crash('ap-1');
      await cluster.time.sleep(6 * MINUTE);
      receivers.called.length = 0;
      await cluster.time.sleep(5 * MINUTE);
      expect(receivers.beats).toEqual([]);
    }));
});
