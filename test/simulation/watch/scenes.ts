// Situations that are too rare in the random runs. The seed chooses one.

import { deepStrictEqual } from 'node:assert';
import type { WatchEvent } from '@meridian/server/node/service/watch';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';

/** A watcher of all keys. It keeps its state and its cursor from one node to the next. */
class Follower {
  readonly events: WatchEvent[] = [];
  readonly keys = new Set<string>();
  #cursor: string | undefined;
  #close: (() => void) | undefined;

  async connect(cluster: TestCluster, node: string, namespace = 'default'): Promise<this> {
    this.#close?.();
    const asked = { scope: { text: '', isPrefix: true }, cursor: this.#cursor, withValues: true, progressMs: 1_000 };
    const client = { checkAhead: () => undefined };
    const sink = { reidentify: () => client, hasRoom: () => true, onRoom: () => undefined, fail: () => undefined };
    const { watches } = cluster.node(node).service;
    const watch = await watches.open(namespace, asked, { ...sink, send: this.#take }, optionsOf());
    this.#close = () => watch.close();
    return this;
  }

  readonly #take = (events: readonly WatchEvent[], cursor: string | undefined): void => {
    this.#cursor = cursor ?? this.#cursor;
    for (const event of events) {
      this.events.push(event);
      if (event.type === 'reset') this.keys.clear();
      if (event.type === 'put') this.keys.add(event.key);
      if (event.type === 'delete') this.keys.delete(event.key);
    }
  };
}

/** A watcher joins the feed of a distant source while that fetches a page for another. A write comes at each moment around this. */
function joinsUnderWrites(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('far', { placement: { us: 1 } }, optionsOf());
    const join = (follower: Follower) => follower.connect(cluster, 'ap-1', 'far');
    const [staying, first, second] = [new Follower(), new Follower(), new Follower()];
    for (const follower of [staying, first, second]) await join(follower);
    await cluster.settle();
    for (let round = 1; round <= 25; round++) {
      const write = cluster.time.sleep(20 * round).then(() => cluster.put('us-1', `${round}`, 'value', { in: 'far' }));
      await join(first);
      await cluster.time.sleep(30);
      await Promise.all([join(second), write, cluster.time.sleep(2_000)]);
      deepStrictEqual([staying.keys.size, first.keys.size, second.keys.size], [round, round, round]);
    }
  });
}

/** Both stores of a region have each key, and only one of them tells of it. */
function twoReplicasInRegion(): Promise<void> {
  return onCluster({ us: 2 }, async (cluster) => {
    await cluster.node('us-1').service.namespaces.put('double', { placement: { us: 2 } }, optionsOf());
    const follower = await new Follower().connect(cluster, 'us-1', 'double');
    await cluster.settle();
    await cluster.put('us-1', 'key', 'value', { in: 'double' });
    await cluster.settle();
    deepStrictEqual(follower.events.filter(({ type }) => type === 'put').length, 1);
  });
}

/** A watcher sees a value expire, and moves at once to a node by whose clock it has not. */
function moveToSlowClock(): Promise<void> {
  const play = async (cluster: TestCluster) => {
    const follower = await new Follower().connect(cluster, 'us-1');
    await cluster.settle();
    const value = { body: Buffer.from('value'), contentType: 'text/plain', ttlSeconds: 1 };
    await cluster.node('us-1').service.keyValues.put('default', 'key', value, undefined, optionsOf());
    while (!follower.events.some(({ type }) => type === 'delete')) await cluster.time.sleep(10);
    await follower.connect(cluster, 'eu-1');
    await cluster.settle();
    deepStrictEqual([follower.keys.size, follower.events.some(({ type }) => type === 'moved')], [0, true]);
  };
  return onCluster(THREE_REGIONS, play, (cluster) => {
    cluster.member('us-1').clockOffsetMs = 450;
    cluster.member('eu-1').clockOffsetMs = -450;
  });
}

/** A watcher has seen a write that only a lost disk had. */
function writeOfLostDisk(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const follower = await new Follower().connect(cluster, 'us-1');
    await cluster.settle();
    for (const other of ['eu-1', 'ap-1']) cluster.split('us-1', other);
    await cluster.put('us-1', 'lost', 'value');
    await cluster.time.sleep(100);
    deepStrictEqual([...follower.keys], ['lost']);
    cluster.wipe('us-1');
    cluster.heal();
    await follower.connect(cluster, 'eu-1');
    await cluster.start('us-1');
    await cluster.settle();
    deepStrictEqual([...follower.keys], []);
  });
}

export const SCENES = [joinsUnderWrites, twoReplicasInRegion, moveToSlowClock, writeOfLostDisk] as const;

export async function runSeed(seed: number): Promise<{ readonly failure?: { readonly message: string } }> {
  try {
    await SCENES[seed - 1]!();
    return {};
  } catch (error) {
    return { failure: { message: (error as Error).message } };
  }
}
