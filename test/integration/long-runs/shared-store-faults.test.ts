// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, expect, it } from 'vitest';
import { LinkProbe, type Passage } from '../../chaos/link-probe.ts';
import type { Nemesis } from '../../chaos/mix.ts';
import { type MixResult, runMix } from '../../chaos/run-mix.ts';
import type { World } from '../../chaos/world.ts';
import { eventually } from '../../support/eventually.ts';
import { ask } from '../../support/http.ts';

const SEED = 3;
const SHARED = 'eu-central';
const FAR = ['us-east-1', 'ap-northeast-1'] as const;
/** Longer than every timeout of the other nodes. */
const PAUSED_MS = 7_000;
/** The number of writes of each probe during and after a fault. */
const WRITES = 10;
/** The longest allowed timeout of a request. */
const LONG_MS = 30_000;

/** A request while the database was down, and its response. */
interface ResponseWhileDown {
  readonly what: string;
  readonly method: 'PUT' | 'GET';
  readonly tookMs: number;
  readonly status: number;
  readonly code: unknown;
}

const AWAY_PATHS = [
  '/kv/away?consistency=eventual',
  '/kv/away?consistency=session',
  '/kv/away?consistency=quorum',
  '/namespaces/chaos-strong/kv/away',
];

/** Listings, which other regions can serve. */
const AWAY_LISTS = ['/kv/?consistency=eventual', '/kv/?consistency=session', '/kv/?consistency=quorum'];

async function askWhileDown(
  url: string,
  path: string,
  method: 'PUT' | 'GET',
  timeoutMs: number,
): Promise<ResponseWhileDown> {
  const startedMs = performance.now();
  const { status, body } = await ask(`${url}${path}`, {
    method,
    headers: { 'meridian-timeout': String(timeoutMs) },
    timeoutMs: 2 * LONG_MS,
    ...(method === 'PUT' ? { body: { value: 1 } } : {}),
  });
  const tookMs = Math.round(performance.now() - startedMs);
  return { what: `${method} ${path}`, method, tookMs, status, code: body?.code };
}

/** A 503 or 429 means that nothing was written, and a 504 that the outcome is unknown. */
const REJECTED_READS = [
  'STORE_UNAVAILABLE',
  'QUORUM_UNAVAILABLE',
  'REPLICA_UNAVAILABLE',
  // All requests use the same key at once, and some have a short timeout.
  'RATE_LIMITED',
];
const REJECTED_WRITES = [...REJECTED_READS, 'OUTCOME_UNKNOWN'];

interface Passages {
  readonly out: readonly Passage[];
  readonly into: readonly Passage[];
}

/**
 * Runs a fixed sequence of faults while the clients of `test/chaos` work through all nodes, and checks their histories
 * at the end. Probes measure how long writes and replication are interrupted.
 */
describe('two nodes on one PostgreSQL, under load and faults', () => {
  let result: MixResult;
  const killed: Passages[] = [];
  let paused: Passages;
  let databaseKilled: Passages;
  let recoveryMs: number;
  let responses: readonly ResponseWhileDown[];
  let connectionsCut: Passages;

  beforeAll(async () => {
    const mix = { name: 'shared-store', description: 'a fixed sequence of faults', needsDatabases: true, round: story };
    // The round takes longer than one second, so it runs once.
    result = await runMix({
      mix,
      shape: 'mixed',
      regions: 3,
      seconds: 1,
      seed: SEED,
      clients: 10,
      requestsPerSecond: 25,
    });
    console.info(metrics());
  });

  async function story({ world, random }: Nemesis): Promise<void> {
    const [first, second] = world.sharedNodes as [string, string];
    for (const [dead, alive] of [
      [second, first],
      [first, second],
    ] as const) {
      killed.push(
        await whileProbed(world, alive, async (goOn) => {
          await sleep(random.between(200, 1_000));
          await world.kill(dead);
          await goOn();
        }),
      );
      await world.restart(dead);
      await isServed(world, dead);
    }
    paused = await whileProbed(world, second, async (goOn) => {
      await world.pauseInTransaction(first);
      await Promise.all([goOn(), sleep(PAUSED_MS)]);
    });
    await world.resume(first);
    await isServed(world, first);
    databaseKilled = await whileProbed(world, first, async (goOn) => {
      await goOn();
      await world.endDatabase(SHARED, false);
      responses = await requestsWhileDown(world);
      // When the nodes notice this, other regions accept the writes.
      for (const node of world.sharedNodes) await isServed(world, node);
      await world.healDatabase(SHARED);
      const startedMs = performance.now();
      await Promise.all(world.sharedNodes.map((node) => isServed(world, node)));
      recoveryMs = performance.now() - startedMs;
      await goOn();
    });
    connectionsCut = await whileProbed(world, second, async (goOn) => {
      for (let count = 0; count < 8; count++) {
        world.breakNextCommit(SHARED, random.pick(['request lost', 'answer lost']));
        world.cutDatabase(SHARED, false);
        await sleep(random.between(50, 400));
      }
      world.cutDatabase(SHARED, true);
      await sleep(1_000);
      await world.healDatabase(SHARED);
      await goOn();
    });
  }

  /** Runs `act` with probes in both directions. `act` can wait until they have made more writes. */
  async function whileProbed(
    world: World,
    node: string,
    act: (goOn: () => Promise<unknown>) => Promise<void>,
  ): Promise<Passages> {
    const out = FAR.map((far) => new LinkProbe(world, node, far));
    const into = FAR.map((far) => new LinkProbe(world, far, node));
    await act(() => Promise.all([...out, ...into].map((probe) => probe.waitForWrites(WRITES))));
    const ended = await Promise.all([...out, ...into].map((probe) => probe.end())).catch((error: unknown) => {
      throw new Error([(error as Error).message, ...world.unexpectedEnds()].join('\n'));
    });
    return { out: ended.slice(0, FAR.length), into: ended.slice(FAR.length) };
  }

  /** Sends all kinds of requests while the database is down, with short and long timeouts. */
  async function requestsWhileDown(world: World): Promise<readonly ResponseWhileDown[]> {
    const asks = world.sharedNodes.flatMap((node) =>
      AWAY_PATHS.flatMap((path) =>
        [1_000, 5_000].flatMap((timeoutMs) =>
          (['PUT', 'GET'] as const).map((method) => askWhileDown(world.url(node), path, method, timeoutMs)),
        ),
      ),
    );
    const lists = world.sharedNodes.flatMap((node) =>
      AWAY_LISTS.map((path) => askWhileDown(world.url(node), path, 'GET', LONG_MS)),
    );
    return Promise.all([...asks, ...lists]);
  }

  async function isServed(world: World, node: string): Promise<void> {
    const isWritten = async () => {
      const body = { value: 1 };
      return (
        (await ask(`${world.url(node)}/kv/served-${node}`, { method: 'PUT', body, timeoutMs: 2_000 })).status < 300
      );
    };
    await eventually(isWritten, { what: `writes at ${node}` });
  }

  function metrics(): string {
    const of = (name: string, { out, into }: Passages) => {
      const most = (list: readonly Passage[], field: 'longestGapMs' | 'longestDelayMs') =>
        Math.max(...list.map((passage) => passage[field]));
      const rejected = [...new Set([...out, ...into].flatMap(({ rejections }) => [...rejections].map(String)))];
      return (
        `${name}: writes stood still for ${most(out, 'longestGapMs')} ms, replication out of the region ` +
        `${most(out, 'longestDelayMs')} ms, into it ${most(into, 'longestDelayMs')} ms; refused ${rejected.join(' ') || 'nothing'}`
      );
    };
    const { ok, fail, info } = result.counts;
    return [
      ...killed.map((passages) => of('a node killed', passages)),
      of('a node paused', paused),
      of('the database killed', databaseKilled),
      `asked meanwhile: ${responses.map(({ what, code, tookMs }) => `${what} ${String(code)} ${tookMs} ms`).join(', ')}`,
      `writes at both nodes ${Math.round(recoveryMs)} ms after the database was back`,
      of('connections cut', connectionsCut),
      `${ok} requests ok, ${fail} fail, ${info} info; ${result.faults} faults`,
    ].join('\n');
  }

  it('replicates in both directions through one node while the other is killed or paused', () => {
    expect([...killed, paused].length).toBe(3);
    for (const { out, into } of [...killed, paused])
      for (const { written } of [...out, ...into]) expect(written).toBeGreaterThan(WRITES);
  });

  it('reports that its database is down, and recovers without a restart', () => {
    for (const { what, method, status, code } of responses) {
      const isServed = status < 300 || code === 'KEY_NOT_FOUND';
      if (!isServed) expect(method === 'PUT' ? REJECTED_WRITES : REJECTED_READS, `${what}: ${status}`).toContain(code);
      if (AWAY_LISTS.some((path) => what === `GET ${path}`)) expect([what, status]).toEqual([what, 200]);
    }
    for (const { written } of [...databaseKilled.into, ...connectionsCut.into]) expect(written).toBeGreaterThan(WRITES);
  });

  it('passes all checks of the histories', () => {
    expect([...result.checks.keys()]).toEqual(
      expect.arrayContaining([
        'linearizable',
        'tags',
        'counter',
        'set',
        'sessions',
        'convergence',
        'answers',
        'recovery',
      ]),
    );
    expect([...result.checks.values()].flat()).toEqual([]);
    expect(result.counts.ok).toBeGreaterThan(50);
  });
});
