import { expect, it, onTestFinished, vi } from 'vitest';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { PlainResponse } from '../connection/plain/plain-response.ts';
import { openHttp } from '../http.testing.ts';

it('a failure while a response is written ends only its connection', async () => {
  const { http, logged } = await openHttp();
  const { port } = await http.listen('127.0.0.1', 0);
  const broken = vi.spyOn(PlainResponse.prototype, 'writeWhole').mockImplementationOnce(() => {
    throw new RangeError('Invalid string length');
  });
  onTestFinished(async () => {
    broken.mockRestore();
    await http.stop(0);
  });
  const status = () =>
    fetch(`http://127.0.0.1:${port}/health/live`).then(
      (response) => response.status,
      () => 'closed',
    );
  expect([await status(), await status()]).toEqual(['closed', 200]);
  expect(logged.map(({ event }) => event)).toEqual(['http.request_failed']);
});

it('logs no rejection when a watcher asks whether this node reaches more replicas, and it does not', async () => {
  const { http, logged, node } = await openHttp({ cluster: { regions: TWO_REGIONS } });
  await node.onCluster(async (cluster) => {
    cluster.crash('eu-central-1');
    await cluster.time.sleep(10_000);
  });
  const { port } = await http.listen('127.0.0.1', 0);
  onTestFinished(() => http.stop(0));
  const response = await fetch(`http://127.0.0.1:${port}/watch`, {
    headers: { 'meridian-reach-above': '0.5' },
  });
  expect(await response.json()).toMatchObject({ status: 503, code: 'REPLICA_UNAVAILABLE' });
  expect(logged).toEqual([]);
});
