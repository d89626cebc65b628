// Measures one link with the kernel's own TCP. It takes a `LinkShape` as JSON, and prints what was `Carried`.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { HttpClient } from '../http-client.ts';
import { MERIDIAN } from '../servers.ts';
import { Session } from '../session.ts';
import { keysHeld } from '../wan.ts';
import { type Carried, FAR, type LinkShape, NEAR, openLink } from './link.ts';

const WARM_UP_MS = 8_000;
const MEASURED_MS = 15_000;
const VALUE_BYTES = 100_000;
const PORT = { http: 7000, peer: 8000, plain: 9000 };
const [NEAR_URL, FAR_URL] = [`http://${NEAR}:${PORT.http}`, `http://${FAR}:${PORT.http}`];

const shape = JSON.parse(process.argv[2] ?? '') as LinkShape;
const session = new Session();
const http = new HttpClient(256, 60_000);

async function mbitOf(bytesSoFar: () => number | Promise<number>): Promise<number> {
  await sleep(WARM_UP_MS);
  const [before, beganAtMs] = [await bytesSoFar(), performance.now()];
  await sleep(MEASURED_MS);
  return ((await bytesSoFar()) - before) / 125 / (performance.now() - beganAtMs);
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + 120_000; !(await holds().catch(() => false)); await sleep(200))
    if (performance.now() > endMs) throw new Error(`Waited in vain for ${what}.`);
}

async function plainMbit(atFar: readonly string[]): Promise<number> {
  const server = createServer().listen(PORT.plain, NEAR);
  const script = `fs.createReadStream('/dev/zero').pipe(net.connect(${PORT.plain}, '${NEAR}'))`;
  const source = session.start('nsenter', [...atFar, process.execPath, '-e', script], { stdio: 'ignore' });
  const [socket] = await once(server, 'connection');
  socket.resume();
  const mbit = await mbitOf(() => socket.bytesRead);
  socket.resetAndDestroy();
  server.close();
  await session.stop(source);
  return mbit;
}

function writeClusterFile(): void {
  const regions = Object.entries({ near: NEAR, far: FAR }).map(([name, host], at) => ({
    name,
    latitude: 0,
    longitude: 140 * at,
    nodes: [{ name, http: `${host}:${PORT.http}`, peer: `${host}:${PORT.peer}`, store: `./${name}` }],
  }));
  writeFileSync(join(session.directory, 'secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
  writeFileSync(
    join(session.directory, 'cluster.yaml'),
    JSON.stringify({ cluster: 'bench', secretFile: './secret', regions, access: { anonymous: ['admin'] } }),
  );
}

function serve(node: string, program: string, args: readonly string[] = []) {
  return session.start(
    program,
    [...args, 'serve', '--cluster', 'cluster.yaml', '--node', node, '--stop-delay-ms', '0'],
    {
      cwd: session.directory,
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    },
  );
}

async function put(path: string): Promise<boolean> {
  return (await http.send('PUT', `${NEAR_URL}${path}`, randomBytes(VALUE_BYTES))).status < 300;
}

/** Counts only the writes that succeed. */
async function strongMbit(writers: number): Promise<number> {
  let [keys, bytes, isOver] = [0, 0, false];
  const writing = Array.from({ length: writers }, async () => {
    while (!isOver) if (await put(`/namespaces/files/kv/${keys++}`)) bytes += VALUE_BYTES;
  });
  const mbit = await mbitOf(() => bytes);
  isOver = true;
  await Promise.all(writing);
  return mbit;
}

async function measure(): Promise<Carried> {
  const atFar = await openLink(session, shape);
  const plain = await plainMbit(atFar);
  const valuesIn = (ms: number): number => Math.ceil((plain * 125 * ms) / VALUE_BYTES);
  const serveFar = () => serve('far', 'nsenter', [...atFar, MERIDIAN]);
  writeClusterFile();
  serve('near', MERIDIAN);
  const far = serveFar();
  await until('the cluster', () => http.json('PUT', `${NEAR_URL}/namespaces/files`, { mode: 'strong' }).then(Boolean));
  await session.stop(far);
  const keys = valuesIn(1.2 * (WARM_UP_MS + MEASURED_MS));
  for (let key = 0; key < keys; key++) await put(`/kv/${key}`);
  serveFar();
  await until('the first key', async () => (await keysHeld(http, FAR_URL)) > 0);
  const catchUp = await mbitOf(async () => VALUE_BYTES * (await keysHeld(http, FAR_URL)));
  await until('the last key', async () => (await keysHeld(http, FAR_URL)) >= keys);
  return { plain, catchUp, strong: await strongMbit(valuesIn(8 * shape.rttMs)) };
}

process.once('SIGTERM', () => void session.close().then(() => process.exit(1)));
try {
  console.log(JSON.stringify(await measure()));
} finally {
  http.close();
  await session.close();
}
