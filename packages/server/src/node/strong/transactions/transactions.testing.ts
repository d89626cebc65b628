import { measuredRttMs } from '../../../config/measured-regions.ts';
import { onCluster, optionsOf, type TestCluster, THREE_REGIONS, valuesOf } from '../../cluster.testing.ts';
import type { KeyOperation } from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { Service } from '../../service/service.ts';
import type { TransactionResult } from '../../service/transactions.ts';

const PLACES: Readonly<Record<string, string>> = {
  us: 'us-east',
  eu: 'eu-central',
  ap: 'ap-northeast',
  sa: 'sa-east',
  au: 'ap-southeast',
};

/** The round trip between two nodes in the demo. */
export function rttMs(from: string, to: string): number {
  return measuredRttMs(PLACES[from.slice(0, 2)] as string, PLACES[to.slice(0, 2)] as string) ?? 0;
}

export function withDemoDelays({ simulated }: TestCluster): void {
  simulated.network.delayMs = (from, to) => rttMs(from, to) / 2;
}

/** Plays on a cluster that has the strong namespace `bank`. */
export function inBank(
  play: (cluster: TestCluster) => Promise<void>,
  settings: Parameters<Service['namespaces']['put']>[1] = {},
  prepare?: (cluster: TestCluster) => void,
  regions = THREE_REGIONS,
): Promise<void> {
  return onCluster(
    regions,
    async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('bank', { mode: 'strong', ...settings }, optionsOf());
      await cluster.settle();
      await play(cluster);
    },
    prepare,
  );
}

export function transact(
  cluster: TestCluster,
  node: string,
  operations: readonly KeyOperation[],
  options: Partial<RequestOptions> = {},
): Promise<TransactionResult> {
  return cluster
    .node(node)
    .service.transactions.run('bank', { operations }, optionsOf({ timeoutMs: 5_000, ...options }));
}

export function put(key: string, value: number | string): KeyOperation {
  const body = new TextEncoder().encode(JSON.stringify(value));
  return { key, action: { kind: 'put', value: { body, contentType: 'application/json' } } };
}

export function add(key: string, by: number, min?: number): KeyOperation {
  return { key, action: { kind: 'edit', edit: { kind: 'increment', by: String(by), min } } };
}

/** Reads a snapshot. */
export async function numbersIn(
  cluster: TestCluster,
  node: string,
  keys: readonly string[],
  options: Partial<RequestOptions> = {},
): Promise<readonly (number | null)[]> {
  const { results } = await transact(
    cluster,
    node,
    keys.map((key) => ({ key, action: 'get' })),
    options,
  );
  return results.map((result) => (result.existed ? Number(valuesOf(result)[0]) : null));
}

/** How long `work` takes in virtual time. */
export async function msOf({ time }: TestCluster, work: () => Promise<unknown>): Promise<number> {
  const startMs = time.nowMs;
  await work();
  return time.nowMs - startMs;
}
