// What the client does for an update, a transaction and a lock, on the service of a simulated node.

import { ok } from 'node:assert';
import type { KeyOperation } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { codeOf, optionsOf, type TestCluster, valuesOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { put, transact } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';

export const STRONG = { in: 'bank', level: 'strong', timeoutMs: 5_000 } as const;
export const ABSENT = { ifNoneMatch: '*' };

/** Whether a write was applied. Only its condition may keep it from that. */
export async function isApplied(write: Promise<unknown>): Promise<boolean> {
  const code = await codeOf(write);
  ok(code === 'no error' || code === 'CONDITION_FAILED', `a write has failed with ${code}`);
  return code === 'no error';
}

/** Adds one as the client's `update` does. */
export async function update(cluster: TestCluster, node: string, name: string, thinkMs = 0): Promise<void> {
  for (let tries = 0; ; tries++) {
    ok(tries < 10, `an update at ${node} starves`);
    const options = { ...STRONG, reservationName: tries === 0 ? undefined : name };
    const read = await cluster.node(node).service.keyValues.get('bank', 'count', optionsOf(options));
    await cluster.time.sleep(thinkMs);
    const next = `${Number(valuesOf(read)[0] ?? 0) + 1}`;
    if (await isApplied(cluster.put(node, 'count', next, { ...options, context: read.head.context }))) return;
  }
}

/** As the client's `transaction` does: reads one group of keys after the other, and adds one to the `written` ones. */
export async function transaction(
  cluster: TestCluster,
  node: string,
  name: string,
  groups: readonly (readonly string[])[],
  written: readonly string[],
  thinkMs = 0,
): Promise<void> {
  const options = optionsOf({ ...STRONG, conditions: { idempotencyKey: name } });
  const run = async (): Promise<void> => {
    const [checks, writes]: [KeyOperation[], KeyOperation[]] = [[], []];
    for (const keys of groups) {
      const operations = [...checks, ...keys.map((key) => ({ key, action: 'get' as const }))];
      const { results } = await cluster
        .node(node)
        .service.transactions.run('bank', { operations, forUpdate: true }, options);
      for (const [at, result] of results.slice(checks.length).entries()) {
        const key = keys[at] as string;
        checks.push({
          key,
          action: 'check',
          conditions: result.existed ? { ifMatch: `"${result.head.etag}"` } : ABSENT,
        });
        if (written.includes(key)) writes.push(put(key, Number(valuesOf(result)[0] ?? 0) + 1));
      }
    }
    await cluster.time.sleep(thinkMs);
    await transact(cluster, node, [...checks, ...writes], options);
  };
  for (let tries = 0; !(await isApplied(run())); tries++) ok(tries < 10, `a transaction at ${node} starves`);
}

/** Waits for a lock as the client's `lock` does. */
export async function lock(cluster: TestCluster, node: string, name: string, isWanted = () => true): Promise<void> {
  const { service } = cluster.node(node);
  const ended = new Promise<void>(() => {});
  const waiting = { waitMs: 5_000, isNewToClient: () => true, ended, reidentify: () => service };
  const take = (more: Partial<RequestOptions>) =>
    isApplied(cluster.put(node, 'lock', name, { ...STRONG, conditions: ABSENT, ...more }));
  if (await take({})) return;
  do await service.watches.readWhenChanged('bank', 'lock', waiting, optionsOf({ reservationName: name }));
  while (isWanted() && !(await take({ reservationName: name })));
}

export const unlock = (cluster: TestCluster, node: string) =>
  cluster.node(node).service.keyValues.delete('bank', 'lock', undefined, optionsOf(STRONG));
