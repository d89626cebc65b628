import { type KeyInspection, MeridianClient, type MetricsSummary, type RegionRings } from '@meridian/client';
import { expect } from 'vitest';

/** What was new in this release, with explicit types. */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'compares the replicas of a key, and lists its size': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    await client.put('inspected', 123, { consistency: 'quorum' });
    const { replicas }: KeyInspection = await client.inspectKey('inspected');
    const current = { state: 'current', copy: { values: [{ preview: '123' }] } };
    expect(replicas).toMatchObject([current, current]);
    expect((await client.listPage({ prefix: 'inspected', sizes: true })).items).toMatchObject([{ bytes: 3 }]);
  },

  'reads the rings and a summary of the metrics': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const { regions }: RegionRings = await client.rings();
    expect(regions.map(({ stores }) => stores[0]?.held.length)).toEqual([1_024, 1_024]);
    const summary: MetricsSummary = await client.metricsSummary();
    expect(summary).toMatchObject({ node: 'us-1', lastMinute: { operations: expect.any(Number) } });
  },
};
