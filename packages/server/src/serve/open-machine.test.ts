import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { openMachine } from './open-machine.ts';
import type { OpenedTls } from './open-tls.ts';
import { clusterWith } from './serve.testing.ts';

const DAY_MS = 24 * 3_600_000;
const TLS = { files: { current: { expiries: [{ expiresAtMs: 9 }, { expiresAtMs: 5 }] } } } as unknown as OpenedTls;

function open(cluster = clusterWith(), more: Partial<Parameters<typeof openMachine>[0]> = {}) {
  const usual = { secrets: [Uint8Array.of(1)], tls: undefined, tokenExpiries: () => [] };
  return openMachine({ ...cluster, ...usual, cpu: () => null, ...more });
}

describe('a node tells its operator', () => {
  it('of up to 20 tokens that end within two weeks', () => {
    const shownOf = (days: readonly number[]) => {
      const tokenExpiries = () => days.map((left) => ({ id: '', name: '', expiresAtMs: Date.now() + left * DAY_MS }));
      return open(clusterWith(), { tokenExpiries }).securityRisks().endingTokens.length;
    };
    expect([shownOf([1, 13.9, 14.1]), shownOf(Array(21).fill(1))]).toEqual([2, 20]);
  });

  it('the time of a sync, which it measures at most every five seconds and without a trace', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    const cluster = clusterWith();
    const machine = open(cluster);
    expect((await machine.stats()).syncMs).toBeNull();
    mkdirSync(cluster.nodeEntry.store);
    expect((await machine.stats()).syncMs).toBeNull();
    vi.advanceTimersByTime(5_001);
    expect([(await machine.stats()).syncMs, readdirSync(cluster.nodeEntry.store)]).toEqual([0, []]);
  });

  it('the first end of a certificate, and the layout that its file has now', async () => {
    const [cluster, { clusterFile: grown }] = [clusterWith(), clusterWith({}, [{}, {}])];
    const machine = open(cluster, { tls: TLS });
    cpSync(grown.path, cluster.clusterFile.path);
    expect(await machine.stats()).toMatchObject({
      certificateExpiresAtMs: 5,
      hasAlertWebhook: false,
      files: { layout: grown.digests.layout },
    });
  });

  it('whether the webhook takes a test alert and its end', async () => {
    const messages: unknown[] = [];
    const server = createServer((request, response) => {
      void json(request).then((message) => response.writeHead(messages.push(message) > 2 ? 500 : 200).end());
    }).listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const webhook = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const machine = open(clusterWith({ alerts: { webhook } }));
    expect(await machine.sendTestAlert()).toBeUndefined();
    expect(messages).toMatchObject([{ status: 'firing' }, { status: 'resolved' }]);
    expect(await machine.sendTestAlert()).toBe(
      'the alert receiver responded with HTTP status 500; check its URL and credentials',
    );
    expect(await open().sendTestAlert()).toBe('the cluster file has no alerts.webhook');
  });
});
