import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Application, startApplication } from '../client/application.ts';
import type { ClientLoad } from '../client/loads.ts';
import type { PackagedClient } from '../client/packaged.ts';
import { newSecurity } from '../client/security.ts';
import { HttpClient } from '../http-client.ts';
import { freeBasePort } from '../ports.ts';
import type { Session } from '../session.ts';
import { makeStrongNamespace } from '../workload.ts';
import { type Counters, reportedByDatabase, reportedByNode, sumOf } from './counters.ts';
import { PLACED_NAMESPACE, type Shape, times } from './workloads.ts';

const READY_MS_MAX = 120_000;

export interface Build {
  /** The main file of its bundle. */
  readonly program: string;
  readonly nodeFlags: readonly string[];
  readonly client: () => PackagedClient;
}

/** A running cluster of one build. */
export interface Side {
  /** The nodes of the first region, which get the requests. */
  readonly urls: readonly string[];
  readonly redisPort: number;
  /** Starts the application, which from then on is part of the side. */
  startApplication(load: ClientLoad): Promise<Application>;
  /** What the probes in its nodes and its application count. Promises are counted from the first call with `countsPromises` on. */
  counters(countsPromises?: boolean): Promise<Counters>;
  /** What the nodes and their database count themselves. Asking for it is work that the probes see. */
  reported(): Promise<Counters>;
  stop(): Promise<void>;
}

export async function startSide(
  session: Session,
  { program, nodeFlags, client }: Build,
  shape: Shape,
  databaseUrl?: string,
): Promise<Side> {
  const { regions: regionCount = 1, stores = 1, copies } = shape;
  const count = regionCount * stores;
  const [port, directory] = [await freeBasePort(3 * count), mkdtempSync(join(session.directory, 'side-'))];
  const addressOf = (offset: number) => `127.0.0.1:${port + offset}`;
  const urls = times(count, (at) => `http://${addressOf(at)}`);
  const nodeOf = (at: number) => ({
    name: `node-${at}`,
    http: addressOf(at),
    peer: addressOf(2 * count + at),
    zone: shape.hasZones ? `zone-${at}` : undefined,
    store: databaseUrl ?? `./store-${at}`,
  });
  const regions = times(regionCount, (region) => ({
    name: `region-${region}`,
    latitude: 40,
    longitude: 30 * region,
    nodes: times(stores, (at) => nodeOf(region * stores + at)),
  }));
  const security = shape.isSecure ? newSecurity(session) : undefined;
  // The duel's own requests have no token.
  const access = security && { ...security.access, anonymous: ['admin'] };
  writeFileSync(join(directory, 'secret'), randomUUID(), { mode: 0o600 });
  writeFileSync(
    join(directory, 'cluster.yaml'),
    JSON.stringify({ cluster: 'duel', secretFile: './secret', regions, access }),
  );
  const command = [
    ...nodeFlags,
    '--import',
    import.meta.resolve('./probe.mjs'),
    program,
    'serve',
    '--cluster',
    'cluster.yaml',
    ...(security?.args ?? []),
  ];
  const log = openSync(join(directory, 'log'), 'a');
  const nodes = times(count, (at) => {
    const args = [...command, '--node', `node-${at}`, '--redis-listen', addressOf(count + at), '--stop-delay-ms', '0'];
    const child = session.start(process.execPath, args, { cwd: directory, stdio: ['ignore', log, log, 'pipe'] });
    const probe = child.stdio[3] as Duplex;
    return { child, probe, lines: createInterface(probe) };
  });

  const deadlineMs = performance.now() + READY_MS_MAX;
  for (const [at, { child }] of nodes.entries())
    for (; !(await isHealthy(addressOf(at))); await sleep(200))
      if (child.exitCode !== null || performance.now() > deadlineMs)
        throw new Error(`${program} did not start: ${readFileSync(join(directory, 'log'), 'utf8')}`);
  await makeStrongNamespace(urls[0]!);
  if (copies !== undefined) {
    const http = new HttpClient(1);
    await http.json('PUT', `${urls[0]}/namespaces/${PLACED_NAMESPACE}`, { placement: { 'region-0': copies } });
    http.close();
  }

  let application: Application | undefined;
  return {
    urls: urls.slice(0, stores),
    redisPort: port + count,
    async startApplication(load) {
      const options = security?.clientOptions(urls[0]!) ?? { endpoints: urls.slice(0, stores) };
      application = await startApplication(session, client()(options, load), load);
      return application;
    },
    async counters(countsPromises) {
      const all = await Promise.all(
        nodes.map(async ({ probe, lines }): Promise<Partial<Counters>> => {
          probe.write(countsPromises ? 'p' : '?');
          return JSON.parse((await once(lines, 'line', { signal: AbortSignal.timeout(READY_MS_MAX) }))[0]);
        }),
      );
      const { applicationMicros = 0, elapsedMicros = 0 } = (await application?.totals()) ?? {};
      return sumOf([...all, { applicationMicros, elapsedMicros }]);
    },
    async reported() {
      return sumOf(
        await Promise.all([...urls.map(reportedByNode), databaseUrl ? reportedByDatabase(databaseUrl) : {}]),
      );
    },
    async stop() {
      await application?.[Symbol.asyncDispose]();
      for (const { probe } of nodes) probe.destroy();
      await Promise.all(nodes.map(({ child }) => session.stop(child)));
      rmSync(directory, { recursive: true });
    },
  };
}

async function isHealthy(address: string): Promise<boolean> {
  const response = await fetch(`http://${address}/health/`).catch(() => undefined);
  return ((await response?.json()) as { status?: string } | undefined)?.status === 'ok';
}
