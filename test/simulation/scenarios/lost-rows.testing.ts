import { deepStrictEqual } from 'node:assert';
import type { RecordKey } from '@meridian/core/base/ids';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import { decodeResult, encodeMessage, encodeResult } from '@meridian/core/protocol/wire';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';

/** Long enough for the comparisons that follow a new store id. */
export const COMPARED_MS = 22_000;

export const isInDefault = (key: RecordKey): boolean => key.startsWith('default.');

export async function loseRows(cluster: TestCluster, node: string, isLost = isInDefault): Promise<void> {
  cluster.crash(node);
  cluster.member(node).disk.loseRows(isLost);
  await cluster.start(node);
  await cluster.time.sleep(3_000);
}

export async function compareAt(cluster: TestCluster, ...nodes: string[]): Promise<void> {
  for (const node of nodes)
    await cluster.node(node).service.storeComparison.compareRegions(undefined, undefined, optionsOf());
  await cluster.time.sleep(1_500);
}

export function refill(cluster: TestCluster, at: string, store: string) {
  return cluster.node(at).service.refills.start(store, optionsOf());
}

/** Both stores have a share in the counter `n`, which is 2 afterwards. */
export async function countAtUsAndEu(cluster: TestCluster): Promise<void> {
  for (const node of ['eu-1', 'us-1']) await increment(cluster, node);
}

export async function increment(cluster: TestCluster, node: string): Promise<void> {
  await cluster.node(node).service.keyValues.edit('default', 'n', { kind: 'increment', by: 1 }, optionsOf());
  await cluster.time.sleep(1_000);
}

/** Waits until the reachable stores have removed the tombstone. */
export async function deleteForGood(cluster: TestCluster, node: string, key: string): Promise<void> {
  await cluster.node(node).service.keyValues.delete('default', key, undefined, optionsOf());
  await cluster.time.sleep(4_000);
  deepStrictEqual(
    [...cluster.member(node).disk.durableKeys()].filter((stored) => stored.endsWith(`\0${key}`)),
    [],
  );
}

export const EXACT = { in: 'exact', level: 'strong' } as const;

/** Writes the strong key `kept`. Another is removed, because only then does a bootstrap look for removed registers. */
export async function keepOneOfTwoRegisters(cluster: TestCluster): Promise<void> {
  const { keyValues, namespaces } = cluster.node('eu-1').service;
  await namespaces.put('exact', { mode: 'strong' }, optionsOf());
  for (const key of ['kept', 'gone']) await cluster.put('eu-1', key, 'one', EXACT);
  await keyValues.delete('exact', 'gone', undefined, optionsOf(EXACT));
  await cluster.settle();
}

export function withQuickRemoval({ simulated }: TestCluster): void {
  simulated.removeEveryMs = 250;
  simulated.tombstonesKeptMs = 100;
}

/** Reads a key, but leaves out what an incomplete store has looked up at another replica for lack of its own row. */
export async function ownValues(cluster: TestCluster, node: string, key: string): Promise<readonly string[]> {
  const values = await cluster.get(node, key);
  const hasRow = [...cluster.member(node).disk.durableKeys()].some((stored) => stored.endsWith(`\0${key}`));
  return hasRow || !cluster.node(node).metrics().isIncomplete ? values : [];
}

/** `expected` has the `ownValues` at each running node, in the order of the layout. */
export async function expectValues(cluster: TestCluster, key: string, expected: readonly string[]): Promise<void> {
  const found = await Promise.all(cluster.simulated.alive.map(({ name }) => ownValues(cluster, name, key)));
  deepStrictEqual(
    found.map((values) => values.join()),
    expected,
  );
}

export function expectIncomplete({ simulated }: TestCluster, expected: readonly string[]): void {
  deepStrictEqual(
    simulated.alive.filter(({ process }) => process?.node.metrics().isIncomplete).map(({ name }) => name),
    expected,
  );
}

/** Stores say which keys they lack as if they could not vouch for their data, until the returned function is called. */
export function hideClaimsOfAbsences({ simulated: { network } }: TestCluster): () => void {
  const send = network.send.bind(network);
  const asked = new Set<string>();
  network.send = (from, to, wire) => {
    const message = decoded(wire);
    if (carries(message, 'absent')) asked.add(`${from} ${message.id}`);
    if (message.kind !== 'response' || message.failure || !asked.has(`${to} ${message.id}`))
      return send(from, to, wire);
    const result = encodeResult('absent', { ...decodeResult('absent', message.result), claims: EMPTY_VECTOR });
    return send(from, to, encodeMessage({ ...message, result }));
  };
  return () => {
    network.send = send;
  };
}
