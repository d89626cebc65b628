// Applications beside a simulated cluster. They use the real client, the real HTTP server and the real commands of the Redis port, and
// all of it runs in virtual time, so the time of a call does not depend on the machine.

import { MeridianClient } from '@meridian/client';
import { vi } from 'vitest';
import { optionsOf, type Regions, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import type { FrontEnd } from '../http/front-end.ts';
import { requestOf } from '../http/messages.ts';
import { onServedCluster } from '../http/served-cluster.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import type { FrontEnds } from '../workloads/mixed/operation.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';

/** Runs `play` on a new cluster with the delays of the demo. Each application talks to the first node of its region. */
export function withApplications(regions: Regions, play: (world: Applications) => Promise<void>): Promise<void> {
  return onServedCluster(regions, (cluster, frontEnd) =>
    // A test's own stubs lie on top of the virtual globals, so they must be removed first.
    play(new Applications(cluster, frontEnd)).finally(() => {
      vi.unstubAllGlobals();
      vi.restoreAllMocks();
    }),
  );
}

export class Applications {
  readonly cluster: TestCluster;
  readonly #frontEnd: FrontEnd;
  readonly #random = new SeededRandom(1);
  #connections = 0;

  constructor(cluster: TestCluster, frontEnd: FrontEnd) {
    this.cluster = cluster;
    this.#frontEnd = frontEnd;
  }

  client(region: string, namespace: string): MeridianClient {
    const fetch = (url: unknown, init?: RequestInit) => this.fetchAt(`${region}-1`, url, init);
    return new MeridianClient({ endpoint: 'http://127.0.0.1:1', namespace, fetch });
  }

  /** Sends a request of a client to this node, whatever its URL says. */
  fetchAt(node: string, url: unknown, init?: RequestInit): Promise<Response> {
    return this.#frontEnd.send(this.cluster.member(node), requestOf(url, init));
  }

  /** A new connection to the Redis port. */
  redis(region: string, namespace: string): FrontEnds['redis'] {
    const options = optionsOf({ requestId: `redis-${++this.#connections}`, timeoutMs: 5_000 });
    return connectToRedis(this.cluster.node(`${region}-1`), this.#random, namespace, options);
  }
}
