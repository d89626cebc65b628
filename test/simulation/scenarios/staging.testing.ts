// What scenarios do to bring a situation about. None of it throws an `AssertionError`, which stands for a broken promise.

import { MeridianError } from '@meridian/core/base/errors';
import { plainKeyOf } from '@meridian/core/base/ids';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import { optionsOf, type Passes, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';

/** The options of a request in the strong namespace of `createLocks`. */
export const LOCKS = { in: 'locks', level: 'strong' } as const;

/** Enough keys that each store of a region holds some. */
export const KEYS = Array.from({ length: 12 }, (_none, at) => `key-${at}`);

/** Time for several passes of `removeSoon`, and for the pings that they wait for. */
export const REMOVAL_MS = 10_000;

const LOOK_MS = 5;
const EVENT_MS_MAX = 60_000;

export async function createNamespace(cluster: TestCluster, name: string, settings: NamespaceChange): Promise<void> {
  await cluster.node('us-1').service.namespaces.put(name, settings, optionsOf());
  await cluster.settle();
}

export function createLocks(cluster: TestCluster): Promise<void> {
  return createNamespace(cluster, LOCKS.in, { mode: 'strong' });
}

export async function deleteKey(cluster: TestCluster, node: string, key: string, namespace = 'default'): Promise<void> {
  const options = optionsOf(namespace === LOCKS.in ? { level: LOCKS.level } : {});
  await cluster.node(node).service.keyValues.delete(namespace, key, undefined, options);
}

/** Cuts a node off from all others. */
export function isolate(cluster: TestCluster, node: string): void {
  for (const { name } of cluster.simulated.members) if (name !== node) cluster.split(node, name);
}

/** Loses the batches of one stream. Pings and calls still arrive. */
export function withoutStream(origin: string, follower: string): Passes {
  return (from, to, message) => !(from === origin && to === follower && message.kind === 'replicationBatch');
}

/** Holds back scans or updates of a node's store until `release` is called. `matches` gets the start of a scan, or the keys of an update. */
export function holdBack(
  cluster: TestCluster,
  node: string,
  method: 'scan' | 'update',
  matches: (keys: string) => boolean,
) {
  const store = cluster.member(node).process?.store;
  if (!store) throw new Error(`${node} is not running`);
  const original = store[method].bind(store) as (...all: unknown[]) => Promise<never>;
  const { promise, resolve } = Promise.withResolvers<void>();
  const held = { count: 0, release: resolve };
  store[method] = (...all: unknown[]) => {
    if (!matches(String(all[0]))) return original(...all);
    held.count += 1;
    return promise.then(() => original(...all));
  };
  return held;
}

/** Prepares a cluster whose stores remove what is deleted within seconds. */
export function removeSoon({ simulated }: TestCluster): void {
  simulated.removeEveryMs = 500;
  simulated.tombstonesKeptMs = 500;
}

/** @throws if the event does not come within a minute */
export async function until({ time }: TestCluster, event: string, hasCome: () => boolean): Promise<void> {
  for (const endMs = time.nowMs + EVENT_MS_MAX; !hasCome(); await time.sleep(LOOK_MS))
    if (time.nowMs >= endMs) throw new Error(`the scenario waited in vain until ${event}`);
}

/** Waits until none of these nodes has a row of the key, in any namespace. */
export function untilRemoved(cluster: TestCluster, nodes: readonly string[], key: string): Promise<void> {
  const hasRow = (node: string) => [...cluster.disk(node).durableKeys()].some((held) => plainKeyOf(held) === key);
  return until(cluster, `${key} is removed`, () => !nodes.some(hasRow));
}

/** The result of a request, or `undefined` if the cluster has returned an error. */
export async function unlessRejected<Result>(request: Promise<Result>): Promise<Result | undefined> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof MeridianError) return undefined;
    throw error;
  }
}
