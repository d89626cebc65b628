import { partitionOf } from '@meridian/client/sending/partition';
import { HttpClient } from './http-client.ts';
import { KEYS, keyOf } from './workload.ts';

/** For each node, the numbers of the keys that it serves. */
export type HeldKeys = readonly (readonly number[])[];

/** Asks the nodes, as a client does that routes its requests. */
export async function keysHeldBy(urls: readonly string[], namespace: string): Promise<HeldKeys> {
  const http = new HttpClient(1);
  const numbers = Array.from({ length: KEYS }, (_none, at) => at);
  const shares: number[][] = [];
  for (const url of urls) {
    const { id, held } = await http.json<{ id: string; held: string }>(
      'GET',
      `${url}/namespaces/${namespace}/partitions`,
    );
    shares.push(numbers.filter((at) => held[partitionOf(id, keyOf(at)) ?? -1] === '1'));
  }
  http.close();
  return shares;
}
