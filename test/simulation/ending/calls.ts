// One call of each kind that a client can make. Each checks its result.

import { deepStrictEqual, ok } from 'node:assert';
import type { NamespaceMode } from '@meridian/core/cluster/placement/namespace';
import type { KeyReadResult, PutValue } from '@meridian/server/node/service/key-values';
import { unwrapOutcome } from '@meridian/server/node/service/outcome';
import type { Level, RequestOptions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import type { WatchSink } from '@meridian/server/node/service/watch';

/** Where the calls are made. */
export interface Place {
  readonly service: Service;
  readonly namespace: string;
  /** No key begins with it yet. It begins with a hash tag. */
  readonly prefix: string;
  /** Whether the node's region has a replica of the namespace. */
  readonly isPlacedHere: boolean;
  /** With the namespace's own level, unless one is given. */
  readonly options: (level?: Level) => RequestOptions;
}

export interface Call {
  readonly name: string;
  /** The most round trips that it takes in a region with a replica. It is made only in the modes that have a number. */
  readonly trips: Partial<Record<NamespaceMode, number>>;
  /** How many more it takes in a region without a replica. By default 1. */
  readonly forwards?: number;
  /** How many calls it makes in a row to a replica in the same region, if this store is none. By default 1. */
  readonly nearbyCalls?: number;
  /** It takes up to so many times as long in a cluster with short pages. */
  readonly shortPages?: number;
  readonly make: (place: Place) => Promise<unknown>;
}

const plain = (text: string): PutValue => ({ body: Buffer.from(text), contentType: 'text/plain', ttlSeconds: null });
const putOf = (text: string) => ({ kind: 'put', value: plain(text) }) as const;
const textOf = ({ values }: Pick<KeyReadResult, 'values'>): string =>
  values.map(({ body }) => Buffer.from(body)).join();

export const DELETE = 'a delete';
/** Keys that a batch writes. */
const BATCH = ['b1', 'b2', 'b3'];

const put =
  (key: string, level?: Level): Call['make'] =>
  ({ service, namespace, prefix, options }) =>
    service.keyValues.put(namespace, prefix + key, plain(key), undefined, options(level));

const get =
  (key: string, level?: Level): Call['make'] =>
  async ({ service, namespace, prefix, options }) =>
    deepStrictEqual(textOf(await service.keyValues.get(namespace, prefix + key, options(level))), key);

/** These need nothing that other calls have written. */
export const FIRST_CALLS: readonly Call[] = [
  { name: 'a write', trips: { eventual: 0, strong: 2 }, make: put('a') },
  { name: 'a write at level quorum', trips: { eventual: 1 }, make: put('q', 'quorum') },
  { name: 'a read at level quorum', trips: { eventual: 1 }, make: get('q', 'quorum') },
  { name: 'a session', trips: { eventual: 0 }, forwards: 2, make: readInSession },
  { name: 'an increment', trips: { eventual: 0, strong: 2 }, make: increment },
  { name: 'a batch of writes', trips: { eventual: 0, strong: 2 }, make: writeBatch },
  { name: 'a transaction', trips: { strong: 2 }, make: transact },
  { name: 'a watch', trips: { eventual: 0, strong: 4 }, forwards: 4, nearbyCalls: 3, make: watch },
  { name: 'a message', trips: { eventual: 0 }, make: publish },
];

/** These expect all replicas to have what the first calls have written. */
export const LATER_CALLS: readonly Call[] = [
  { name: 'a read', trips: { eventual: 0, strong: 1 }, make: get('a') },
  { name: 'a read of bounded staleness', trips: { eventual: 0, strong: 1 }, make: readBounded },
  { name: 'a batch of reads', trips: { eventual: 0, strong: 1 }, make: readBatch },
  { name: 'a listing', trips: { eventual: 0, strong: 1 }, shortPages: BATCH.length + 1, make: list },
  { name: 'an update', trips: { eventual: 0, strong: 2 }, forwards: 2, make: update },
  { name: DELETE, trips: { eventual: 0, strong: 2 }, make: remove },
  { name: 'an inspection', trips: { eventual: 1, strong: 1 }, make: inspect },
];

async function readInSession({ service: { keyValues }, namespace, prefix, options }: Place): Promise<void> {
  const { head } = await keyValues.put(namespace, `${prefix}s`, plain('s'), undefined, options('session'));
  const response = await keyValues.get(namespace, `${prefix}s`, { ...options('session'), session: head.session });
  deepStrictEqual(textOf(response), 's');
}

async function readBounded({ service, namespace, prefix, options }: Place): Promise<void> {
  const response = await service.keyValues.get(namespace, `${prefix}none`, {
    ...options('eventual'),
    maxStalenessMs: 20_000,
  });
  deepStrictEqual(response.values, []);
}

async function update({ service, namespace, prefix, options }: Place): Promise<void> {
  const decide = (found: KeyReadResult) => ({ result: textOf(found), mutation: putOf('updated') });
  deepStrictEqual(await service.keyValues.update(namespace, `${prefix}a`, { decide }, options()), 'a');
}

async function increment({ service, namespace, prefix, options }: Place): Promise<void> {
  // Without the namespace's default TTL, which could end before the key is deleted.
  const edit = { kind: 'increment', by: 7, ttlMs: null } as const;
  const { counter } = await service.keyValues.edit(namespace, `${prefix}n`, edit, options());
  deepStrictEqual(counter, '7');
}

async function writeBatch({ service, namespace, prefix, options }: Place): Promise<void> {
  const mutations = BATCH.map((key) => ({ key: prefix + key, action: putOf(key) }));
  for (const outcome of await service.keyValues.writeEach(namespace, mutations, options())) unwrapOutcome(outcome);
}

function readBatch(place: Place): Promise<unknown> {
  return Promise.all(BATCH.map((key) => get(key)(place)));
}

async function list({ service, namespace, prefix, options }: Place): Promise<void> {
  const { items } = await service.listing.list(namespace, { prefix: `${prefix}b`, limit: 10 }, options());
  deepStrictEqual(items.map(textOf), BATCH);
}

async function transact({ service, namespace, prefix, options }: Place): Promise<void> {
  const operations = [{ key: `${prefix}b1`, action: 'get' } as const, { key: `${prefix}t`, action: putOf('moved') }];
  const { results } = await service.transactions.run(namespace, { operations }, options());
  deepStrictEqual(textOf(results[0]!), 'b1');
}

/** Ends when the watcher has seen a write that was made after it was ready. */
async function watch(place: Place): Promise<void> {
  const { service, namespace, prefix, options } = place;
  const [ready, seen] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const failed = Promise.withResolvers<never>();
  const sink: WatchSink = {
    reidentify: () => service,
    hasRoom: () => true,
    onRoom: () => {},
    send: (events) => {
      if (events.some(({ type }) => type === 'ready')) ready.resolve();
      if (events.some(({ type }) => type === 'put')) seen.resolve();
    },
    fail: failed.reject,
  };
  const asked = { scope: { text: `${prefix}w`, isPrefix: false }, withValues: true, progressMs: 1_000 };
  const watching = await service.watches.open(namespace, asked, sink, options());
  await Promise.race([failed.promise, ready.promise.then(() => Promise.all([put('w')(place), seen.promise]))]);
  watching.close();
}

/** Only the regions of a namespace take subscriptions. */
async function publish({ service, namespace, prefix, isPlacedHere, options }: Place): Promise<void> {
  if (!isPlacedHere) return;
  const { promise: delivered, resolve, reject } = Promise.withResolvers<unknown>();
  const deliver = (delivery: unknown): boolean => {
    resolve(delivery);
    return true;
  };
  const [channel, sink] = [
    { kind: 'channel', name: prefix } as const,
    { reidentify: () => service, deliver, fail: reject },
  ];
  const subscription = await service.channels.subscribe(namespace, channel, sink, options());
  await service.channels.publish(namespace, channel, Buffer.from('news'), options());
  await delivered;
  subscription.close();
}

async function remove({ service, namespace, prefix, options }: Place): Promise<void> {
  ok((await service.keyValues.delete(namespace, `${prefix}n`, undefined, options())).existed, 'it has found no value');
}

async function inspect({ service, namespace, prefix, options }: Place): Promise<void> {
  const { replicas } = await service.inspection.inspect(namespace, `${prefix}b1`, options());
  ok(
    replicas.some(({ state }) => state === 'current'),
    'no replica is current',
  );
  for (const { store, state, copy } of replicas) {
    const value = copy?.values.map(({ start }) => Buffer.from(start)).join();
    deepStrictEqual(state, value === 'b1' ? 'current' : 'behind', `${store} has ${value}, and is ${state}`);
  }
}
