// @module-tag release/operations

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { Collector, SAMPLED } from '../../support/collector.ts';

let cluster: Cluster;
let collector: Collector;
beforeEach(async () => {
  [cluster, collector] = await Promise.all([newCluster({ us: ['us'] }), new Collector().listen()]);
  // A node that waited for its export would outlast the test.
  await cluster.start('us', {
    env: { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, OTEL_EXPORTER_OTLP_TIMEOUT: '3600000' },
  });
});
afterEach(async () => {
  collector.close();
  await cluster.remove();
});

async function writeAndStop(): Promise<void> {
  const request = { method: 'PUT', headers: { traceparent: SAMPLED }, body: 'a' };
  expect((await fetch(`${cluster.url('us')}/kv/a`, request)).status).toBe(201);
  expect((await cluster.process('us').stop()).code).toBe(0);
}

describe('a node with a collector', () => {
  it('sends its last spans when it stops', async () => {
    await writeAndStop();
    await expect.poll(() => collector.text).toMatch(/queue.*disk.*PUT \/kv\/\*/s);
  });

  it.each(['silent', 'down'])('responds and stops although the collector is %s', async (fault) => {
    if (fault === 'down') collector.close();
    else collector.status = new Promise(() => {});
    await writeAndStop();
    expect(cluster.process('us').events('the last spans did not reach the collector')).toHaveLength(1);
  });
});
