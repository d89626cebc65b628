// @module-tag release/operations

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { GRAPHS } from '../../docs/grafana-board.ts';
import { type AlertReceivers, RECEIVER_SECRET, receiveAlerts } from '../../support/alert-receiver.ts';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';

let cluster: Cluster;
let receivers: AlertReceivers;
beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'] });
  receivers = await receiveAlerts(cluster);
});
afterAll(async () => {
  await cluster?.remove();
  receivers?.close();
});

it('nodes call the heartbeat, say if they cannot, and keep its URL to themselves', async () => {
  receivers.status = 500;
  await cluster.startAll();
  const clients = cluster.nodes.map((node) => cluster.client(node));
  const problems = async () =>
    (await Promise.all(clients.map((client) => client.health()))).flatMap((one) => one.problems);
  const problem =
    'it cannot reach alerts.heartbeat of the cluster file: the alert receiver responded with HTTP status 500; check its URL and credentials';
  await eventually(async () => (await problems()).includes(problem), { what: 'the problem' });
  const shown = await Promise.all(
    cluster.nodes.flatMap((node) =>
      ['/health/', '/metrics', '/admin/metrics', '/admin/regions', '/openapi.json'].map(async (path) =>
        (await fetch(cluster.url(node) + path)).text(),
      ),
    ),
  );
  receivers.status = 200;
  const { count } = receivers.beats;
  await eventually(async () => receivers.beats.count > count, { what: 'a heartbeat' });
  await eventually(async () => !(await problems()).includes(problem), { what: 'the end of the problem' });
  // A receiver that does not respond must not hold up the end of a node either.
  const ends = await Promise.all(cluster.nodes.map((node) => cluster.process(node).stop()));
  expect(ends.map(({ code }) => code)).toEqual([0, 0]);
  const logs = cluster.nodes.flatMap((node) => [cluster.process(node).stdout, cluster.process(node).stderr].flat());
  expect(logs.join('\n')).toContain('alerts.heartbeat');
  expect([...shown, ...logs].join('\n')).not.toContain(RECEIVER_SECRET);
});

it('nodes have every metric that the board for Grafana shows', async () => {
  const one = await newCluster({ us: ['us-1'] });
  onTestFinished(() => one.remove());
  await one.start('us-1');
  const offered = await (await fetch(`${one.url('us-1')}/metrics`)).text();
  const shown = Object.values(GRAPHS).flatMap((row) => row.flatMap(({ query }) => query.match(/\w+(?=\{)/g) ?? []));
  expect(shown.length).toBeGreaterThan(10);
  expect(shown.filter((name) => !offered.includes(`# TYPE ${name.replace(/_bucket$/, '')} `))).toEqual([]);
});
