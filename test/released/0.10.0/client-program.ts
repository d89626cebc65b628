import { MeridianClient, type MetricsSummary, type RegionStatus, type StartedRefill } from '@meridian/client';
import { expect } from 'vitest';

const NUMBERS = Array.from({ length: 20 }, (_, at) => at);

/** What was new in this release, with explicit types. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'gets the same results from concurrent calls with and without batching': async (endpoint) => {
    for (const autoBatch of [true, false]) {
      const client = new MeridianClient({ endpoint, autoBatch, retryUnsent: true });
      const keyOf = (at: number) => `concurrent:${autoBatch}:${at}`;
      // The first response tells the client that it may batch.
      await client.put(keyOf(0), 'first');
      await Promise.all(NUMBERS.map((at) => client.put(keyOf(at), at)));
      const entries = await Promise.all(NUMBERS.map((at) => client.get<number>(keyOf(at))));
      expect(entries.map((entry) => entry?.value)).toEqual(NUMBERS);
    }
  },

  "continues a user's session, and closes the client": async (endpoint) => {
    const writer = new MeridianClient({ endpoint });
    await writer.put('continued', 'mine');
    const shared = new MeridianClient({ endpoint });
    const user: MeridianClient = shared.withSession(writer.session);
    expect((await user.get('continued', { consistency: 'session' }))?.value).toBe('mine');
    await shared.close();
    await expect(user.get('continued')).rejects.toThrow();
    expect((await writer.get('continued'))?.value).toBe('mine');
  },

  'reads the engine of each store': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const engines = (regions: readonly RegionStatus[]) => regions.map(({ nodes }) => nodes[0]?.engine);
    await expect.poll(async () => engines(await client.regions())).toEqual(['leveldb', 'leveldb']);
    const summary: MetricsSummary = await client.metricsSummary();
    expect(summary).toMatchObject({ engine: 'leveldb', cache: null });
  },

  'refills a store, which keeps its keys': async (endpoint) => {
    const client = new MeridianClient({ endpoint, timeoutMs: 30_000 });
    await client.put('refilled', 'kept');
    const started: StartedRefill = await client.refillStore('us-1');
    expect(started).toMatchObject({ store: 'us-1' });
    await expect.poll(() => client.health()).toMatchObject({ state: 'serving', store: { isFilled: true } });
    await expect.poll(async () => (await client.get('refilled', { consistency: 'quorum' }))?.value).toBe('kept');
  },
};
