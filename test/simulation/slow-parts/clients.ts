import { ok } from 'node:assert';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { codeOf, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { add, transact } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { RECOVERY_MS, until } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { lock, STRONG, unlock, update } from '../scenarios/busy-clients.testing.ts';
import { Watcher } from '../scenarios/watcher.testing.ts';

export interface Result {
  readonly operation: string;
  readonly node: string;
  readonly atMs: number;
  /** It is infinite while there is no response. */
  ms: number;
  code: string;
}

interface Client {
  readonly cluster: TestCluster;
  readonly node: string;
  /** Another one for each request. */
  readonly name: string;
  readonly watcher: Watcher;
  readonly random: SeededRandom;
}

const { timeoutMs } = STRONG;
const QUORUM = { in: 'sessions', level: 'quorum', timeoutMs } as const;
/** This namespace has no replica in the last region, so requests are forwarded from there. */
const PLACED = { in: 'placed', timeoutMs };

function increment({ cluster, node }: Client, namespace: string, options: Partial<RequestOptions>): Promise<unknown> {
  const { keyValues } = cluster.node(node).service;
  return keyValues.edit(namespace, 'counter', { kind: 'increment', by: 1 }, optionsOf({ timeoutMs, ...options }));
}

/** Clients of the troubled node send these too. */
const OF_ALL: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  put: ({ cluster, node, name }) => cluster.put(node, name, 'value', { in: 'sessions', timeoutMs }),
  'quorum put': ({ cluster, node, name }) => cluster.put(node, name, 'value', QUORUM),
  'quorum get': ({ cluster, node, name }) => cluster.get(node, name, QUORUM),
  'strong put': ({ cluster, node, name }) => cluster.put(node, name, 'value', STRONG),
  'strong get': ({ cluster, node }) => cluster.get(node, 'counter', STRONG),
  'strong increment': (client) => increment(client, 'bank', { level: 'strong' }),
  'ordered increment': (client) => increment(client, 'sessions', { isOrderedWithUpdates: true }),
  transfer: ({ cluster, node }) => transact(cluster, node, [add('from', -1), add('to', 1)]),
  'put beside leases': ({ cluster, node, name }) => cluster.put(node, name, 'value', { ...STRONG, in: 'leased' }),
  'forwarded get': ({ cluster, node, name }) => cluster.get(node, name, PLACED),
  'forwarded strong put': ({ cluster, node, name }) => cluster.put(node, name, 'value', { ...STRONG, in: 'vault' }),
  listing: ({ cluster, node }) =>
    cluster.node(node).service.listing.list('placed', { prefix: 'put', limit: 3 }, optionsOf({ timeoutMs })),
  'large put': ({ cluster, node, name, random }) => {
    const value = { body: random.bytes(10_000), contentType: 'application/octet-stream' };
    return cluster.node(node).service.keyValues.put('sessions', name, value, undefined, optionsOf(QUORUM));
  },
};

/** Whoever holds a lock or a reservation is meant to hold up the others, so only clients of healthy nodes take them. */
const OF_HEALTHY: typeof OF_ALL = {
  update: ({ cluster, node, name }) => update(cluster, node, name),
  lock: async ({ cluster, node, name }) => {
    // The lock has no TTL, so a client that does not know whether it has it releases it too.
    try {
      await lock(cluster, node, name);
    } finally {
      while ((await codeOf(unlock(cluster, node))) !== 'no error') await cluster.time.sleep(100);
    }
  },
  'watched put': async ({ cluster, node, name, watcher }) => {
    const endMs = cluster.time.nowMs + timeoutMs;
    await cluster.put(node, name, 'value', PLACED);
    while (!watcher.has(name) && cluster.time.nowMs < endMs) await cluster.time.sleep(20);
    ok(watcher.has(name), 'the watcher has not got it');
  },
};

export const OPERATIONS = Object.keys({ ...OF_ALL, ...OF_HEALTHY });

/** Clients that send each kind of request at a steady rate, whether or not the earlier ones got a response. */
export class Clients {
  /** Only those of healthy nodes. */
  readonly answers: Result[] = [];
  isOver = false;
  readonly #operations: readonly string[];
  readonly #watchers: Watcher[] = [];

  constructor(operations: readonly string[]) {
    this.#operations = operations;
  }

  async start(cluster: TestCluster, node: string, isHealthy: boolean, random: SeededRandom): Promise<void> {
    const watcher = new Watcher(cluster, PLACED.in);
    this.#watchers.push(watcher);
    if (isHealthy && this.#operations.includes('watched put')) await watcher.connect(node);
    for (const [operation, send] of Object.entries(isHealthy ? { ...OF_ALL, ...OF_HEALTHY } : OF_ALL))
      if (this.#operations.includes(operation))
        void this.#repeat({ cluster, node, watcher, random: random.fork(), name: operation }, send, isHealthy);
  }

  /** Waits for the last responses, and closes the watches. */
  async leave({ time }: TestCluster): Promise<void> {
    await until(time, 'clients to finish', RECOVERY_MS, () => this.answers.every(({ ms }) => Number.isFinite(ms)));
    for (const watcher of this.#watchers) watcher.leave();
  }

  async #repeat(client: Client, send: (client: Client) => Promise<unknown>, isHealthy: boolean): Promise<void> {
    const { cluster, node, name: operation, random } = client;
    const { time } = cluster;
    // An update and a lock take several round trips, in which all others wait.
    const everyMs = operation === 'update' || operation === 'lock' ? 4_000 : 1_000;
    for (let count = 0; ; count++) {
      await time.sleep(everyMs * random.between(0.5, 1.5));
      if (this.isOver) return;
      const response = { operation, node, atMs: time.nowMs, ms: Number.POSITIVE_INFINITY, code: 'no answer' };
      if (isHealthy) this.answers.push(response);
      const ask = async (): Promise<void> => {
        response.code = await codeOf(send({ ...client, name: `${operation} ${node} ${count}` }));
        response.ms = time.nowMs - response.atMs;
      };
      cluster.member(node).process?.clock.whenAwake(() => void ask());
    }
  }
}
