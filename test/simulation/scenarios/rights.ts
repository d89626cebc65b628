// A token may read all keys, and write only `cart`. Whatever it does, the writers of `price` must not wait for it.

import { deepStrictEqual, ok } from 'node:assert';
import { permissionsOf } from '@meridian/core/cluster/access/permissions';
import { AccessLog } from '@meridian/server/node/access/access-log';
import { guardedService } from '@meridian/server/node/access/guarded-service';
import type { Service } from '@meridian/server/node/service/service';
import { codeOf, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  inBank,
  msOf,
  put,
  transact,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const KEYS = ['cart', 'price'];
const LONG_TIMEOUT = { level: 'strong', timeoutMs: 20_000 } as const;
/** A write that waits for nobody takes less. */
const WRITE_MS_MAX = 200;
const THINK_MS = 800;
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

function inShop(mode: 'strong' | 'eventual', play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return inBank(play, { mode }, ({ simulated }) => {
    simulated.network.delayMs = () => 5;
  });
}

function tokenAt(cluster: TestCluster, node: string): Service {
  const permissions = permissionsOf([
    { verbs: ['read'], namespace: 'bank', prefix: '' },
    { verbs: ['write'], namespace: 'bank', prefix: 'cart' },
  ]);
  const client = { name: 'carts', roles: [], isAuthenticated: true, permissions };
  const log = new AccessLog(QUIET, cluster.member(node).process!.clock, 'enforce');
  return guardedService(cluster.node(node).service, client, 'enforce', log);
}

/** Writes each key as the Redis port does, and returns those whose write had to wait. */
async function heldKeys(cluster: TestCluster): Promise<readonly string[]> {
  const options = { in: 'bank', isDefaultLevel: true, timeoutMs: 20_000, isOrderedWithUpdates: true };
  const tookMs = await Promise.all(KEYS.map((key) => msOf(cluster, () => cluster.put('us-1', key, '2', options))));
  return KEYS.filter((_key, at) => tookMs[at]! > WRITE_MS_MAX);
}

export function readsWithTurns(): Promise<void> {
  return inShop('strong', async (cluster) => {
    const { keyValues } = tokenAt(cluster, 'us-1');
    for (const key of KEYS) await keyValues.get('bank', key, optionsOf({ ...LONG_TIMEOUT, reservationName: key }));
    deepStrictEqual(await heldKeys(cluster), ['cart'], 'a turn holds the wrong keys');
  });
}

/** At two of the nodes, the read is forwarded to the meeting node. */
export function readsForUpdate(): Promise<void> {
  return inShop('strong', async (cluster) => {
    for (const node of NODES) {
      const writes = KEYS.map((key) => put(key, 1));
      for (let round = 0; round < 3; round++) await Promise.all(NODES.map((at) => transact(cluster, at, writes)));
      const operations = KEYS.map((key) => ({ key, action: 'get' as const }));
      const options = optionsOf({ ...LONG_TIMEOUT, conditions: { idempotencyKey: node } });
      await tokenAt(cluster, node).transactions.run('bank', { operations, forUpdate: true }, options);
      deepStrictEqual(await heldKeys(cluster), ['cart'], `a read for update at ${node} holds the wrong keys`);
    }
  });
}

/** The script loses its first attempt to a write of the price, so its second one asks for a reservation. */
async function slowScript(cluster: TestCluster): Promise<void> {
  const value = { body: Uint8Array.of(49), contentType: 'application/json' };
  const held: Promise<readonly string[]>[] = [];
  const decide = async () => {
    if (held.length < 2) held.push(heldKeys(cluster));
    await cluster.time.sleep(THINK_MS);
    return { result: null, writes: [{ key: 'cart', mutation: { kind: 'put', value } }] } as const;
  };
  const options = optionsOf({ isDefaultLevel: true, timeoutMs: 20_000 });
  await tokenAt(cluster, 'us-1').severalKeys.update('bank', { read: KEYS }, { decide }, options);
  deepStrictEqual(await Promise.all(held), [['cart'], ['cart']], 'a script holds the wrong keys');
}

export function slowScriptOnEventualKeys(): Promise<void> {
  return inShop('eventual', slowScript);
}

export function slowScriptOnStrongKeys(): Promise<void> {
  return inShop('strong', slowScript);
}

export function slowUpdateThatIsRefused(): Promise<void> {
  return inShop('eventual', async (cluster) => {
    const decide = () =>
      cluster.time.sleep(THINK_MS).then(() => ({ result: null, mutation: { kind: 'delete' } }) as const);
    const code = codeOf(tokenAt(cluster, 'us-1').keyValues.update('bank', 'price', { decide }, optionsOf()));
    ok((await heldKeys(cluster)).length === 0, 'an update holds a key that it may not write');
    deepStrictEqual(await code, 'FORBIDDEN');
  });
}
