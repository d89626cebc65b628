import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { freeBasePort } from '../ports.ts';
import { ROOT, type Session } from '../session.ts';
import { makeStrongNamespace } from '../workload.ts';
import { times } from './workloads.ts';

const READY_MS_MAX = 120_000;

/** Processor time of all threads, bytes allocated on V8's heap, system calls that read or write, and promises. */
export const COUNTERS = ['micros', 'bytes', 'calls', 'promises'] as const;
export type Counters = Readonly<Record<(typeof COUNTERS)[number], number>>;

export function countersBy(countOf: (name: keyof Counters) => number): Counters {
  return Object.fromEntries(COUNTERS.map((name) => [name, countOf(name)])) as Counters;
}

/** A running cluster of one build. */
export interface Side {
  readonly httpPort: number;
  readonly redisPort: number;
  /** The sums over its nodes. Promises are counted from the first call with `countsPromises` on. */
  counters(countsPromises?: boolean): Promise<Counters>;
  stop(): Promise<void>;
}

/** Starts a node in each of `count` regions. `program` is the main file of a bundle. */
export async function startSide(session: Session, program: string, count: number): Promise<Side> {
  const [port, folder] = [await freeBasePort(2 * count), mkdtempSync(join(session.folder, 'side-'))];
  const addressOf = (offset: number) => `127.0.0.1:${port + offset}`;
  const regions = times(count, (at) => ({
    name: `region-${at}`,
    latitude: 40,
    longitude: 30 * at,
    nodes: [{ name: `node-${at}`, http: addressOf(at), peer: addressOf(1_000 + at), store: `./store-${at}` }],
  }));
  writeFileSync(join(folder, 'secret'), randomUUID(), { mode: 0o600 });
  writeFileSync(join(folder, 'cluster.yaml'), JSON.stringify({ cluster: 'duel', secretFile: './secret', regions }));
  const flags = readFileSync(join(ROOT, 'bin/node-flags'), 'utf8').trim().split(/\s+/);
  const command = [
    ...flags,
    '--import',
    import.meta.resolve('./probe.mjs'),
    program,
    'serve',
    '--cluster',
    'cluster.yaml',
  ];
  const log = openSync(join(folder, 'log'), 'a');
  const nodes = times(count, (at) => {
    const args = [...command, '--node', `node-${at}`, '--redis-listen', addressOf(count + at), '--stop-delay-ms', '0'];
    const child = session.start(process.execPath, args, { cwd: folder, stdio: ['ignore', log, log, 'pipe'] });
    const probe = child.stdio[3] as Duplex;
    return { child, probe, lines: createInterface(probe) };
  });

  const deadlineMs = performance.now() + READY_MS_MAX;
  for (const [at, { child }] of nodes.entries())
    for (; !(await isHealthy(addressOf(at))); await sleep(200))
      if (child.exitCode !== null || performance.now() > deadlineMs)
        throw new Error(`${program} did not start: ${readFileSync(join(folder, 'log'), 'utf8')}`);
  await makeStrongNamespace(`http://${addressOf(0)}`);

  return {
    httpPort: port,
    redisPort: port + count,
    async counters(countsPromises) {
      const all = await Promise.all(
        nodes.map(async ({ probe, lines }): Promise<Counters> => {
          probe.write(countsPromises ? 'p' : '?');
          return JSON.parse((await once(lines, 'line', { signal: AbortSignal.timeout(READY_MS_MAX) }))[0]);
        }),
      );
      return countersBy((name) => all.reduce((sum, one) => sum + one[name], 0));
    },
    async stop() {
      for (const { probe } of nodes) probe.destroy();
      await Promise.all(nodes.map(({ child }) => session.stop(child)));
      rmSync(folder, { recursive: true });
    },
  };
}

async function isHealthy(address: string): Promise<boolean> {
  const answer = await fetch(`http://${address}/health/`).catch(() => undefined);
  return ((await answer?.json()) as { status?: string } | undefined)?.status === 'ok';
}
