// Applications beside a simulated cluster. They use the real client, the real HTTP server and the real commands of the Redis port, and
// all of it runs in virtual time, so the time of a call does not depend on the machine.

import { deepStrictEqual } from 'node:assert';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client';
import { ThreadedCompressor } from '@meridian/server/adapters/compression/threaded-compressor';
import { createHttpServer, type HttpServer } from '@meridian/server/http/server';
import { openAccess } from '@meridian/server/node/access/closed-access';
import type { Service } from '@meridian/server/node/service/service';
import { QUIET_MACHINE } from '@meridian/server/ports/machine.testing';
import { vi } from 'vitest';
import { optionsOf, type Regions, TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { withDemoDelays } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import type { VirtualTime } from '../ports/virtual-time.ts';
import type { FrontEnds } from '../workloads/mixed/operation.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';

/** Virtual time stands still for this many turns of the event loop whenever the client or the HTTP server gets work. */
const TURNS = 6;
const QUIET = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: console.error };

/** Runs `play` on a new cluster with the delays of the demo. Each application talks to the first node of its region. */
export async function withApplications(regions: Regions, play: (world: Applications) => Promise<void>): Promise<void> {
  const cluster = new TestCluster(regions);
  const brokenInvariants: string[] = [];
  cluster.simulated.onBrokenInvariant = (line) => brokenInvariants.push(line);
  withDemoDelays(cluster);
  await new Applications(cluster).run(play);
  deepStrictEqual(brokenInvariants, []);
}

export class Applications {
  readonly cluster: TestCluster;
  readonly #random = new SeededRandom(1);
  #http: HttpServer | undefined;
  #turnsLeft = 0;
  #connections = 0;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  client(region: string, namespace: string): MeridianClient {
    const fetch = (url: unknown, init?: RequestInit) => this.#fetch(new URL(String(url)), init ?? {});
    return new MeridianClient({ endpoint: 'http://127.0.0.1:1', token: `${region}-1`, namespace, fetch });
  }

  /** Sends a request of a client to this node, whatever its URL says. */
  fetchAt(node: string, url: unknown, init: RequestInit = {}): Promise<Response> {
    const headers = { ...(init.headers as Record<string, string>), authorization: `Bearer ${node}` };
    return this.#fetch(new URL(String(url)), { ...init, headers });
  }

  /** A new connection to the Redis port. */
  redis(region: string, namespace: string): FrontEnds['redis'] {
    const options = optionsOf({ requestId: `redis-${++this.#connections}`, timeoutMs: 5_000 });
    return connectToRedis(this.cluster.node(`${region}-1`), this.#random, namespace, options);
  }

  async run(play: (world: Applications) => Promise<void>): Promise<void> {
    await this.#until(this.cluster.startAll());
    this.#http = await this.#createServer();
    await this.#http.app.ready();
    try {
      useVirtualTimers(this.cluster.time, this.#random);
      await this.#until(play(this));
    } finally {
      vi.unstubAllGlobals();
      vi.restoreAllMocks();
      await this.#http.app.close();
    }
  }

  async #until(work: Promise<void>): Promise<void> {
    let isDone = false;
    const end = (): void => {
      isDone = true;
    };
    work.then(end, end);
    while (!isDone) {
      await this.cluster.time.run(() => isDone || this.#turnsLeft > 0);
      for (; this.#turnsLeft > 0; this.#turnsLeft--) await nextTurn();
    }
    await work;
  }

  readonly #holdTime = (): void => {
    this.#turnsLeft = TURNS;
  };

  /** A server is slow to create, so one stands before all nodes. The token of a request names its node. */
  #createServer(): Promise<HttpServer> {
    const { cluster } = this;
    const regions = cluster.simulated.layout.regions.map(({ name }) => name);
    const identify = (authorization = '') => {
      const name = authorization.replace('Bearer ', '');
      return { name, service: this.#holdingTimeAfterCalls(cluster.node(name).service) };
    };
    return createHttpServer({
      access: { ...openAccess(cluster.node(`${regions[0]}-1`).service), isOpen: false, identify },
      compressor: new ThreadedCompressor(),
      metrics: { contentType: 'text/plain', text: async () => '', json: async () => [] },
      history: { read: () => ({ nowMs: 0, periods: [], events: [] }) },
      machine: QUIET_MACHINE,
      log: QUIET,
      version: 'simulated',
      regions: () => regions,
    });
  }

  #holdingTimeAfterCalls<Part extends Service | object>(part: Part): Part {
    return new Proxy(part, {
      get: (_part, name) => {
        const member: unknown = Reflect.get(part, name);
        if (typeof member !== 'function')
          return member instanceof Object ? this.#holdingTimeAfterCalls(member) : member;
        return (...args: unknown[]) => {
          const result: unknown = member.apply(part, args);
          return result instanceof Promise ? result.finally(this.#holdTime) : result;
        };
      },
    });
  }

  async #fetch({ pathname, search }: URL, { method, headers, body }: RequestInit): Promise<Response> {
    this.#holdTime();
    const answer = await (this.#http as HttpServer).app.inject({
      method: method as 'GET',
      url: pathname + search,
      headers: headers as Record<string, string>,
      ...(body ? { payload: body as string } : {}),
    });
    this.#holdTime();
    const init = { status: answer.statusCode, headers: answer.headers as Record<string, string> };
    return new Response(answer.rawPayload.length > 0 ? answer.rawPayload : null, init);
  }
}

/** The client has no ports, so its clock, its timers and its randomness are replaced where it finds them. */
function useVirtualTimers(time: VirtualTime, random: SeededRandom): void {
  vi.stubGlobal('performance', { now: () => time.nowMs });
  vi.spyOn(Math, 'random').mockImplementation(() => random.uint32() / 2 ** 32);
  vi.stubGlobal('setTimeout', (fire: () => void, ms = 0) => {
    const timer = { cancel: time.at(ms, fire), ref: () => timer, unref: () => timer };
    return timer;
  });
  vi.stubGlobal('clearTimeout', (timer?: { cancel?: () => void }) => timer?.cancel?.());
}
