// Situations that are too rare in the random runs.

import { deepStrictEqual } from 'node:assert';
import type { KeyReadResult } from '@meridian/server/node/service/key-values';
import type { WatchEvent } from '@meridian/server/node/service/watch';
import {
  codeOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { isAccept } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { EPOCH_MS } from '../ports/virtual-time.ts';

/** A watcher of all keys. It keeps its state and its cursor from one node to the next. */
class Follower {
  readonly events: WatchEvent[] = [];
  readonly keys = new Set<string>();
  /** The values of each key, as text. */
  readonly values = new Map<string, readonly string[]>();
  #cursor: string | undefined;
  #close: (() => void) | undefined;

  async connect(
    cluster: TestCluster,
    node: string,
    namespace = 'default',
    reachableFractionAbove?: number,
  ): Promise<this> {
    this.#close?.();
    const asked = { scope: { text: '', isPrefix: true }, cursor: this.#cursor, withValues: true, progressMs: 1_000 };
    const client = { checkAhead: () => undefined };
    const sink = {
      reidentify: () => client,
      hasRoom: () => true,
      onRoom: () => undefined,
      fail: (error: unknown) => cluster.simulated.onBrokenInvariant(`a watcher has failed: ${String(error)}`),
    };
    const { watches } = cluster.node(node).service;
    const watch = await watches.open(
      namespace,
      { ...asked, reachableFractionAbove },
      { ...sink, send: this.#take },
      optionsOf(),
    );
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
      if ('key' in event) this.values.set(event.key, event.type === 'put' ? valuesOf(event) : []);
    }
  };

  get resets(): readonly string[] {
    return this.events.flatMap((event) => (event.type === 'reset' ? event.reason : []));
  }

  /** The `stalenessMs` of its last `ready` or `progress`. */
  get stalenessMs(): number {
    return this.events.findLast((event) => 'stalenessMs' in event)?.stalenessMs ?? Number.POSITIVE_INFINITY;
  }
}

function valuesOf({ values }: Pick<KeyReadResult, 'values'>): readonly string[] {
  return values.map(({ body }) => Buffer.from(body).toString());
}

function putFor(cluster: TestCluster, node: string, namespace: string, key: string, ttlSeconds: number) {
  const value = { body: Buffer.from('brief'), contentType: 'text/plain', ttlSeconds };
  return cluster.node(node).service.keyValues.put(namespace, key, value, undefined, optionsOf());
}

function createStrong(cluster: TestCluster): Promise<unknown> {
  return cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
}

/** Each key gets two concurrent values, of which the winner ends after so many seconds. */
async function putConflicts(cluster: TestCluster, namespace: string, seconds: Readonly<Record<string, number>>) {
  const keys = Object.entries(seconds);
  for (const other of ['eu-1', 'ap-1']) cluster.split('us-1', other);
  for (const [key] of keys) await cluster.put('eu-1', key, 'lasting', { in: namespace });
  await cluster.time.sleep(10);
  for (const [key, ttlSeconds] of keys) await putFor(cluster, 'us-1', namespace, key, ttlSeconds);
  cluster.heal();
  await cluster.settle();
}

/** A watcher joins the feed of a distant source while that fetches a page for another. A write comes at each moment around this. */
export function joinsUnderWrites(): Promise<void> {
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
export function twoReplicasInRegion(): Promise<void> {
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
export function moveToSlowClock(): Promise<void> {
  const play = async (cluster: TestCluster) => {
    const follower = await new Follower().connect(cluster, 'us-1');
    await cluster.settle();
    await putFor(cluster, 'us-1', 'default', 'key', 1);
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
export function writeOfLostDisk(): Promise<void> {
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

/** The row of a register is written again just as its value expires, and still shows the same version. */
export async function rewriteMeetsExpiry(): Promise<void> {
  // The two must meet within a moment, and the time that a write takes varies.
  for (const aheadMs of [0, 1, 2, 3, 4, 6, 8, 12]) await rewriteBeforeExpiry(aheadMs);
}

function rewriteBeforeExpiry(aheadMs: number): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createStrong(cluster);
    const follower = await new Follower().connect(cluster, 'us-1', 'exact');
    await cluster.settle();
    await putFor(cluster, 'us-1', 'exact', 'key', 2);
    await cluster.time.sleep(1_000);
    const expiresAtMs = follower.events.findLast((event) => event.type === 'put')!.values[0]!.expiresAtMs!;
    // The value that is accepted takes the row out of the index of dead rows, and is never chosen.
    cluster.passes = (from, _to, message) => from !== 'us-1' || !(isAccept(message) || message.kind === 'fragment');
    await cluster.time.sleep(expiresAtMs - EPOCH_MS - cluster.time.nowMs - aheadMs);
    // It is too large for an offer, so us-1 accepts it without the others.
    const undecided = Buffer.from(new SeededRandom(1).bytes(70_000)).toString('base64');
    cluster.put('us-1', 'key', undecided, { in: 'exact' }).catch(() => undefined);
    await cluster.time.sleep(1_500);
    deepStrictEqual([...follower.keys], []);
  });
}

/** The winner of a conflict expires at a source that has never sent the key: the watcher has moved, or its source has restarted. */
export function partExpiresAtNewSource(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { namespaces } = cluster.node('us-1').service;
    await namespaces.put('last', { conflict: 'lww' }, optionsOf());
    await namespaces.put('far', { placement: { us: 1, eu: 1 } }, optionsOf());
    await putConflicts(cluster, 'last', { key: 50 });
    await putConflicts(cluster, 'far', { key: 42 });
    const moving = await new Follower().connect(cluster, 'us-1', 'last');
    const staying = await new Follower().connect(cluster, 'ap-1', 'far');
    await cluster.settle();
    deepStrictEqual([moving.values.get('key'), staying.values.get('key')], [['brief'], ['brief', 'lasting']]);
    await moving.connect(cluster, 'ap-1', 'last');
    for (const node of ['us-1', 'eu-1']) {
      cluster.crash(node);
      await cluster.start(node);
      await cluster.settle();
    }
    await cluster.time.sleep(15_000);
    deepStrictEqual(
      [moving.values.get('key'), moving.resets],
      [await cluster.get('ap-1', 'key', { in: 'last' }), ['start']],
    );
    deepStrictEqual([staying.values.get('key'), staying.resets], [['lasting'], ['start']]);
  });
}

/** More conflicts wait for the end of one of their values than a source remembers. */
export function tooManyPartsExpire(): Promise<void> {
  const play = async (cluster: TestCluster) => {
    const keys = Array.from({ length: 20 }, (_none, at) => `${at}`);
    const follower = await new Follower().connect(cluster, 'us-1');
    await putConflicts(cluster, 'default', Object.fromEntries(keys.map((key, at) => [key, 15 + at])));
    deepStrictEqual(new Set(keys.map((key) => follower.values.get(key)?.join())), new Set(['brief,lasting']));
    await cluster.time.sleep(30_000);
    deepStrictEqual(new Set(keys.map((key) => follower.values.get(key)?.join())), new Set(['lasting']));
  };
  return onCluster(THREE_REGIONS, play, ({ simulated }) => {
    simulated.watchLimits = { partialExpiriesMax: 8 };
  });
}

/** A watcher moves in a strong namespace that was created a moment ago, and is the first of its kind. */
export function moveInNewNamespace(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.time.sleep(15_000);
    await createStrong(cluster);
    const follower = new Follower();
    for (const node of ['us-1', 'eu-1', 'ap-1']) {
      await cluster.put(node, node, 'value', { in: 'exact' });
      await follower.connect(cluster, node, 'exact');
      await cluster.time.sleep(1_000);
    }
    deepStrictEqual([follower.keys.size, follower.resets], [3, ['start']]);
  });
}

/** The only node crashes right after it has acknowledged a write, so its row does not show the value yet. */
function restartBehind(write: (cluster: TestCluster) => Promise<unknown>): Promise<void> {
  return onCluster({ us: 1 }, async (cluster) => {
    await createStrong(cluster);
    await cluster.put('us-1', 'key', 'old', { in: 'exact' });
    await cluster.settle();
    await write(cluster);
    const ackedPingSentAtMs = cluster.time.nowMs;
    cluster.crash('us-1');
    await cluster.time.sleep(5_000);
    await cluster.start('us-1');
    const follower = await new Follower().connect(cluster, 'us-1', 'exact');
    for (let looks = 0; looks < 200; looks++) {
      await cluster.time.sleep(100);
      const claimsWrite = follower.stalenessMs < cluster.time.nowMs - ackedPingSentAtMs;
      if (claimsWrite) deepStrictEqual(follower.values.get('key'), ['new']);
    }
    deepStrictEqual(follower.stalenessMs < 1_000, true);
  });
}

export function restartBehindPut(): Promise<void> {
  return restartBehind((cluster) => cluster.put('us-1', 'key', 'new', { in: 'exact' }));
}

export function restartBehindTransaction(): Promise<void> {
  return restartBehind((cluster) => transact(cluster, 'us-1', 'new'));
}

function transact(cluster: TestCluster, node: string, text: string): Promise<unknown> {
  const action = { kind: 'put', value: { body: Buffer.from(text), contentType: 'text/plain' } } as const;
  const operations = ['key', 'other'].map((key) => ({ key, action }));
  return cluster.node(node).service.transactions.run('exact', { operations }, optionsOf());
}

/** A key always has an intent or a value that is not yet chosen, and still its watcher knows that it is fresh. */
export function busyKeyIsFresh(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createStrong(cluster);
    const follower = await new Follower().connect(cluster, 'eu-1', 'exact');
    await cluster.settle();
    for (const endMs = cluster.time.nowMs + 8_000; cluster.time.nowMs < endMs;) await transact(cluster, 'us-1', 'new');
    deepStrictEqual(follower.stalenessMs < 3_000, true);
  });
}

/** Each side of a partition says how much it reaches, and a node rejects a watcher that would gain nothing by coming. */
export function splitShowsReach(): Promise<void> {
  return onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
    const followers = await Promise.all(['us-1', 'eu-1'].map((node) => new Follower().connect(cluster, node)));
    const reaches = () => followers.map(({ events }) => events.findLast((event) => event.type === 'progress')?.reach);
    await cluster.settle();
    deepStrictEqual(reaches(), [undefined, undefined]);
    for (const one of ['us-1', 'us-2']) for (const other of ['eu-1', 'ap-1']) cluster.split(one, other);
    await cluster.settle();
    deepStrictEqual(reaches(), [0.333, 0.667]);
    const tries = ['us-2', 'ap-1'].map((node) => codeOf(new Follower().connect(cluster, node, 'default', 0.333)));
    deepStrictEqual(await Promise.all(tries), ['REPLICA_UNAVAILABLE', 'no error']);
  });
}

/** A client takes its tag to a node that lacks the version, or the whole key. It gets what comes later, also after a removal. */
export async function waitAtLaggingNode(): Promise<void> {
  for (const namespace of ['default', 'exact'])
    await onCluster(THREE_REGIONS, async (cluster) => {
      const there = { in: namespace };
      const tagOf = async (key: string) =>
        (await cluster.node('us-1').service.keyValues.get(namespace, key, optionsOf())).head.etag;
      const wait = async (key: string, tag: string) => {
        const isNewToClient = ({ head }: KeyReadResult) => head.etag !== tag;
        const client = {
          reidentify: () => ({ checkAhead: () => undefined }),
          ended: new Promise<void>(() => undefined),
        };
        const { watches } = cluster.node('ap-1').service;
        const response = await watches.readWhenChanged(
          namespace,
          key,
          { ...client, waitMs: 3_000, knownEtags: [tag], isNewToClient },
          optionsOf(),
        );
        return response.isBehind ? 'behind' : valuesOf(response).join();
      };
      await createStrong(cluster);
      await cluster.put('us-1', 'key', 'old', there);
      await cluster.settle();
      for (const other of ['us-1', 'eu-1']) cluster.split('ap-1', other);
      for (const key of ['key', 'young']) await cluster.put('us-1', key, 'new', there);
      const [tag, youngTag] = [await tagOf('key'), await tagOf('young')];
      deepStrictEqual([await wait('key', tag), await wait('young', youngTag)], ['behind', 'behind']);
      await cluster.put('us-1', 'key', 'newest', there);
      await cluster.node('us-1').service.keyValues.delete(namespace, 'young', undefined, optionsOf());
      cluster.heal();
      await cluster.time.sleep(60_000);
      deepStrictEqual([await wait('key', tag), await wait('young', youngTag)], ['newest', '']);
    });
}
