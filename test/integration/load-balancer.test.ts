// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { ask } from '../support/http.ts';

/** Longer than this test. A second signal ends the delay. */
const STOP_DELAY_MS = 300_000;
/** Signals that come closer together count as one. */
const BETWEEN_SIGNALS_MS = 1_100;
const CLIENTS = 8;
const LOOK_MS = 50;

let cluster: Cluster | undefined;

afterEach(async () => {
  await cluster?.remove();
  cluster = undefined;
});

/** Clients that write without a pause, in turn to each node that was ready when last checked. */
class BalancedClients {
  readonly #urls: readonly string[];
  readonly #ready: Set<string>;
  readonly #running: Promise<unknown>;
  readonly failures: unknown[] = [];
  /** The number of started requests, and of those in flight, by node. */
  readonly begun = new Map<string, number>();
  readonly underWay = new Map<string, number>();
  #isOver = false;

  constructor(urls: readonly string[]) {
    this.#urls = urls;
    this.#ready = new Set(urls);
    const clients = Array.from({ length: CLIENTS }, (_none, at) => this.#write(at));
    this.#running = Promise.all([this.#look(), ...clients]);
  }

  isSentTo(url: string): boolean {
    return this.#ready.has(url) || (this.underWay.get(url) ?? 0) > 0;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#running;
  }

  async #look(): Promise<void> {
    while (!this.#isOver) {
      for (const url of this.#urls) {
        const isReady = await ask(`${url}/health/ready`).then(
          ({ status }) => status === 200,
          () => false,
        );
        if (isReady) this.#ready.add(url);
        else this.#ready.delete(url);
      }
      await sleep(LOOK_MS);
    }
  }

  async #write(client: number): Promise<void> {
    for (let turn = client; !this.#isOver; turn++) {
      const ready = [...this.#ready];
      const url = ready[turn % ready.length];
      if (url === undefined) {
        await sleep(LOOK_MS);
        continue;
      }
      this.begun.set(url, (this.begun.get(url) ?? 0) + 1);
      this.underWay.set(url, (this.underWay.get(url) ?? 0) + 1);
      await ask(`${url}/kv/client-${client}`, { method: 'PUT', body: { value: turn } }).then(
        ({ status, body }) => status < 300 || this.failures.push([status, body]),
        (error: unknown) => this.failures.push(error),
      );
      this.underWay.set(url, (this.underWay.get(url) ?? 0) - 1);
    }
  }
}

describe('a node behind a load balancer', () => {
  it('stops without a failed request: it reports that it is not ready, and serves until clients have left', async () => {
    const started = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] });
    cluster = started;
    await started.startAll({ args: ['--stop-delay-ms', String(STOP_DELAY_MS)] });
    const [url, node] = [started.url('eu-1'), started.process('eu-1')];
    const clients = new BalancedClients(started.nodes.map((name) => started.url(name)));
    await eventually(async () => (clients.begun.get(url) ?? 0) > CLIENTS, { what: 'requests to the node' });
    const ended = node.stop();
    await eventually(async () => !clients.isSentTo(url), { what: 'a load balancer that has left the node' });
    expect((await ask(`${url}/health/`)).body?.status).toBe('stopping');
    expect((await ask(`${url}/health/live`)).status).toBe(200);
    expect((await ask(`${url}/kv/late?consistency=quorum`, { method: 'PUT', body: { value: 1 } })).status).toBe(201);
    await sleep(BETWEEN_SIGNALS_MS);
    node.signal('SIGTERM');
    expect(await ended).toEqual({ code: 0, signal: null });
    await clients.stop();
    expect(clients.failures).toEqual([]);
  });
});
