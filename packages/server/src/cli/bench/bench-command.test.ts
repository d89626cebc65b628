// @module-tag ci

import { EventEmitter } from 'node:events';
import { expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { type Reply, ServedNode } from '../served-node.testing.ts';
import type { BenchReport } from './report.ts';

const node = ServedNode.forEachTest();
const signals = new EventEmitter();
const OWN = /^\/namespaces\/(bench-[\da-f]{16})\b/;
/** Exactly 20 operations, however slow the machine is. */
const SHORT = ['--records', '5', '--warm-up', '0', '--duration', '20ms', '--rate', '1000', '--timeout-ms', '30000'];

const bench = (...args: readonly string[]) =>
  runCommand(['bench', ...SHORT, ...args], {
    env: { MERIDIAN_ENDPOINT: node.endpoint, MERIDIAN_NAMESPACE: 'default' },
    signals,
  });
const namespaces = (): readonly string[] => {
  const { namespaces, drops } = node.simulated.service;
  return [...namespaces.all().map(({ name }) => name), ...drops.restorable().map(() => 'a dropped one')];
};
const rejection = (status: number, code: string, more = {}): Reply => ({
  status,
  body: { code, detail: 'No.', ...more },
});
const isRecord = ({ pathname }: URL): boolean => pathname.includes('/kv/user');

it.each(['a', 'd', 'E', 'f'])('runs workload %s in a namespace of its own, and removes that', async (workload) => {
  await node.put('user1', '"mine"');
  const { code, out, err } = await bench('--workload', workload, '--json');
  expect(code, err).toBe(0);
  const report = JSON.parse(out) as BenchReport;
  expect(report).toMatchObject({ count: 20, failed: 0, regions: [{ region: 'us-east', count: 20, errors: [] }] });
  const touched = node.requests.filter(({ path }) => path !== '/health').map(({ path }) => OWN.exec(path)?.[1]);
  expect(new Set(touched)).toEqual(new Set([report.namespace.name]));
  expect(namespaces()).toEqual(['default']);
  expect([...(await node.values()).keys()]).toEqual(['user1']);
  expect(signals.eventNames()).toEqual([]);
});

it('warms up for no longer than it is told, and does not count those operations', async () => {
  const { out } = await bench('--workload', 'c', '--warm-up', '5ms', '--json');
  expect(JSON.parse(out)).toMatchObject({ count: 20 });
  // A slow machine sends fewer than the five operations of the warm-up.
  expect(node.requests.filter(({ path }) => path.includes('/kv/user')).length).toBeLessThanOrEqual(25);
});

it('copies the settings of a namespace, but not its quota or TTL, and leaves it alone', async () => {
  await node.putNamespace('orders', { mode: 'strong', defaultTtlSeconds: 1, quotaBytes: 1 });
  const { out } = await bench('--like', 'orders', '--placement', 'us-east=1', '--json');
  const namespace = { mode: 'strong', placement: { 'us-east': 1 }, defaultTtl: null, quotaBytes: null };
  expect(JSON.parse(out)).toMatchObject({ count: 20, consistency: 'strong', namespace });
  expect(node.requests.filter(({ path }) => path.includes('orders')).map(({ method }) => method)).toEqual(['GET']);
  expect(await bench('--namespace', 'orders')).toMatchObject({
    code: 2,
    err: expect.stringContaining('--like orders'),
  });
});

it('neither uses nor drops a namespace that has the name which it chose', async () => {
  node.intercept = (_, { pathname }) => (OWN.test(pathname) ? { status: 200, body: { mode: 'eventual' } } : undefined);
  expect((await bench()).code).toBe(4);
  expect(node.requests.filter(({ method }) => method !== 'GET')).toEqual([]);
});

it('sends the level, and the session of each connection', async () => {
  await bench('--consistency', 'session', '--connections', '1', '--write-all-fields');
  const sent = node.requests.filter(({ path }) => path.includes('/kv/user'));
  expect(sent.filter(({ path, method }) => path.endsWith('?consistency=session') && method !== 'PATCH')).toHaveLength(
    20,
  );
  expect(sent.at(-1)?.headers['meridian-session']).toBe(sent.at(-2)?.answerHeaders?.['meridian-session'] ?? 'none');
});

it('shares the rate among endpoints, and takes those of a region together', async () => {
  const endpoints = [node.endpoint, node.endpoint.replace('127.0.0.1', 'localhost')];
  const { out } = await bench('--endpoint', endpoints.join(','), '--json');
  expect(JSON.parse(out)).toMatchObject({ count: 20, regions: [{ endpoints: [node.endpoint, expect.any(String)] }] });
  const sent = node.requests.filter(({ path }) => path.includes('/kv/user'));
  expect(sent.filter(({ headers }) => headers.host === node.address)).toHaveLength(10);
});

it('shows errors by code beside the histogram, repeats no request, and fails', async () => {
  let reads = 0;
  node.intercept = (_, url) => (isRecord(url) && reads++ < 3 ? rejection(429, 'RATE_LIMITED') : undefined);
  const { code, out, err } = await bench('--workload', 'c');
  expect([code, reads]).toEqual([1, 20]);
  expect(out).toMatch(/^us-east .*\n +OPERATION +PER SECOND +P50.*\n +read .*\n\n +UP TO +COUNT +SHARE\n.*% +[█-▏]/m);
  expect(out).toContain('3 × RATE_LIMITED (read): No.');
  expect(out).toMatch(/17 succeeded in .*, 3 failed\./);
  expect(err).toMatch(/Removed the namespace .*\nmeridian: 3 operations did not succeed\.\n$/);
});

it.each([
  ['creates the namespace', (method: string) => method === 'PUT', /^$/],
  ['loads', (method: string) => method === 'POST', /^$/],
  ['measures', (_: string, url: URL) => isRecord(url), /The run ended early/],
])('removes the namespace after Ctrl-C while it %s', async (_, isMoment, out) => {
  let isFirst = true;
  node.intercept = (method, url) => {
    if (isFirst && isMoment(method, url)) isFirst = !signals.emit('SIGINT');
    return undefined;
  };
  const outcome = await bench('--duration', '1h', '--rate', '10');
  expect(outcome).toEqual({ code: 1, out: expect.stringMatching(out), err: expect.stringMatching(/interrupted\.\n$/) });
  expect(namespaces()).toEqual(['default']);
});

it('removes the namespace after a failure, and says how to do so if it cannot', async () => {
  node.intercept = (method) => (method === 'POST' ? rejection(400, 'VALUE_TOO_LARGE') : undefined);
  expect(await bench()).toMatchObject({ code: 1, err: expect.stringContaining('VALUE_TOO_LARGE') });
  expect(namespaces()).toEqual(['default']);
  node.intercept = (method) => (method === 'DELETE' ? rejection(401, 'UNAUTHENTICATED') : undefined);
  const { code, err } = await bench();
  expect(code).toBe(1);
  expect(err).toContain(`meridian namespace drop ${namespaces().find((name) => name !== 'default')} --purge`);
});

it('says which permissions it needs, and does without permission to see regions', async () => {
  node.intercept = (method, { pathname }) =>
    method === 'PUT' ? rejection(403, 'FORBIDDEN', { verb: 'admin', namespace: OWN.exec(pathname)?.[1] }) : undefined;
  expect(await bench()).toMatchObject({ code: 1, err: expect.stringContaining("'admin,read,write,list:bench-*'") });
  node.intercept = (_, { pathname }) => (pathname === '/health' ? rejection(403, 'FORBIDDEN') : undefined);
  expect(JSON.parse((await bench('--json')).out)).toMatchObject({ regions: [{ region: node.address }] });
});

it('sends its token and the staleness that it allows, and does not count the warm-up', async () => {
  const flags = '--workload c --mode strong --max-staleness 5s --warm-up 1ms --duration 2ms --json';
  const { out } = await node.run(`bench ${SHORT.join(' ')} ${flags}`, { env: { MERIDIAN_TOKEN: 'mrd_a' } });
  expect(JSON.parse(out)).toMatchObject({ count: 2, consistency: 'eventual', maxStalenessMs: 5_000 });
  const headers = { authorization: 'Bearer mrd_a', 'meridian-timeout': '30000' };
  expect(node.requests.at(-2)).toMatchObject({ path: expect.stringContaining('?max-staleness=5000ms'), headers });
});

it.each(['--duration 0', '--rate 0', '--workload g', '--record-size 9'])('rejects %s', async (flags) => {
  expect([(await bench(...flags.split(' '))).code, node.requests]).toEqual([2, []]);
});
