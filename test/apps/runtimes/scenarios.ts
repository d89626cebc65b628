// Programs that use the client. They are bundled, and run in each runtime.

import { MeridianClient, MeridianUnreachableError } from '@meridian/client';
import type { Fault } from './network.ts';

export interface Setup {
  readonly endpoints: readonly string[];
  /** The URL at which the network takes faults. */
  readonly control: string;
  readonly namespace: string;
  readonly key: string;
  readonly calls?: number;
  readonly fault?: Fault;
  readonly writes?: readonly (keyof typeof WRITES)[];
}

const WRITES = {
  create: async (client, key) => (await client.create(key, 10)).isNew,
  put: async (client, key) => (await client.put(key, 20)).isNew,
  increment: (client, key) => client.increment(key),
  update: async (client, key) => (await client.update<number>(key, (count = 0) => count + 1, { whole: true })).value,
  delete: async (client, key) => (await client.delete(key)).existed,
  batch: async (client, key) => (await client.batch([{ op: 'increment', key, increment: 1 }]))[0]?.status,
} satisfies Record<string, (client: MeridianClient, key: string) => Promise<unknown>>;

/** Each write meets the fault at the client's preferred node, on a connection that was used before. */
export async function faultyWrites({ endpoints, control, namespace, key, fault, writes = [] }: Setup) {
  const client = new MeridianClient({ endpoints, namespace });
  const results: unknown[] = [];
  for (const write of writes) {
    await client.get(key);
    if (fault) await (await fetch(`${control}/?fault=${fault}&endpoint=${client.endpoint}`)).text();
    // The runtime returns its connection to the pool, or notices that it was closed.
    await new Promise((resolve) => setTimeout(resolve, 100));
    try {
      results.push(await WRITES[write](client, key));
    } catch (error) {
      if (!(error instanceof MeridianUnreachableError)) throw error;
      results.push({ wasSent: error.wasSent });
    }
  }
  return results;
}

export async function burst({ endpoints, namespace, key, calls = 0 }: Setup) {
  const client = new MeridianClient({ endpoints, namespace, timeoutMs: 30_000 });
  await client.get(key);
  const sums = await Promise.all(Array.from({ length: calls }, () => client.increment(key)));
  return { distinctSums: new Set(sums).size };
}

export async function bodies({ endpoints, namespace, key }: Setup) {
  const client = new MeridianClient({ endpoints, namespace });
  await client.put(key, 'thé 🍵');
  const results = [(await client.get(key))?.value];
  for (const bytes of [Uint8Array.of(1, 0, 255, 2).subarray(1, 3), new Uint8Array()]) {
    await client.putRaw(key, bytes, 'image/png');
    results.push((await client.get(key))?.value);
  }
  return [...results, (await client.delete(key)).existed];
}
