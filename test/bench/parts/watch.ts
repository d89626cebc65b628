import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { type Figure, figure, type Unit } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { peakMemory } from '../resident-memory.ts';
import { type Region, type Server, startDemo, startNode } from '../servers.ts';
import { startStalledWatchers } from '../stalled-watchers.ts';
import { median, percentile } from '../statistics.ts';
import { Wan } from '../wan.ts';
import { audience, openMany, repeatFor, type Watchable, watchableNode } from '../watchers.ts';
import { keyOf, VALUE, writeKeys } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';
import { figuresBesideEtcd } from './watch-beside-etcd.ts';

const FROM: Region = 'us-east';
const TO: Region = 'ap-northeast';
/** As many as a node admits by default. */
const WATCHERS = 10_000;
const STALLED_WATCHERS = 1_000;
/** Idle watchers are told of progress this often, so a shorter load could miss what they cost. */
const PROGRESS_SECONDS = 5;
const EXPIRING_KEYS = 50;
/** Not a divisor of a round time, so that the expiries meet the node's timers at all phases. */
const EXPIRY_APART_MS = 37;
const EXPIRY_WAIT_MS = 3_000;
const MIRRORED_KEYS = 1_000;
const MIRROR_READS = 1_000_000;
const MIRROR_ROUNDS = 15;
const WANTED = { fanOutMs: 250, expiryMs: 1_000, mirrorNs: 200, beyondLinkMs: 10 } as const;
const PUT_TARGET = { atLeast: 0.9 };
/** Garbage collection varies by about this much for the same work. */
const FLAT = { atMost: 1.25 };

export const watchPart: Part = async (context) => [
  ...(await figuresBesideEtcd(context)),
  await withNode(context, (_node, server) => fanOutFigure(context, server)),
  await putFigure(context),
  await stalledFigure(context),
  ...(await withNode(context, async (node, server) => [
    await expiryFigure(context, node, server),
    await mirrorFigure(context, node),
  ])),
  await farFigure(context),
];

/** Runs `measure` with a new node, which earlier watchers have not made grow. */
async function withNode<Result>(
  { session }: PartContext,
  measure: (node: Server, server: Watchable) => Promise<Result>,
): Promise<Result> {
  const node = await startNode(session);
  const server = watchableNode(node.url);
  try {
    return await measure(node, server);
  } finally {
    server.close();
    await node.stop();
  }
}

function limited(what: string, measured: number, unit: Unit, limit: number, note: string): Figure {
  const beside = { what: 'wanted at most', value: limit };
  return figure({ part: 'watch', what, unit, measured, beside, target: { atMost: 1 }, note });
}

async function fanOutFigure({ options, say }: PartContext, server: Watchable): Promise<Figure> {
  say(`one change to ${WATCHERS} watchers`);
  const change = await audience(server, 'many', WATCHERS);
  const times = await repeatFor(options.rounds * options.loadSeconds, change);
  const note = `until the last one has it; ${times.length} changes, the slowest ${Math.max(...times).toFixed(0)} ms`;
  return limited(`one change to ${WATCHERS} watchers, median`, median(times), 'ms', WANTED.fanOutMs, note);
}

function putFigure(context: PartContext): Promise<Figure> {
  context.say(`PUT beside ${WATCHERS} idle watchers`);
  const options = { ...context.options, loadSeconds: PROGRESS_SECONDS };
  const side = (node: Server) => ({ servers: [node], kind: 'put', connections: 64 }) as const;
  return withNode(context, (plain) =>
    withNode(context, async (watched, server) => {
      await Promise.all([fill(plain.url), fill(watched.url)]);
      await openMany(WATCHERS, (at) => server.watch(`idle-${at}`, () => undefined));
      const { beside, alone } = await loadSides({ ...context, options }, { beside: side(watched), alone: side(plain) });
      const reference = { what: 'a node without watchers', results: alone };
      return rateFigure('watch', `PUT beside ${WATCHERS} idle watchers`, beside, reference, PUT_TARGET);
    }),
  );
}

async function stalledFigure(context: PartContext): Promise<Figure> {
  const { session, options, say } = context;
  say(`memory with ${STALLED_WATCHERS} stalled watchers`);
  const keys = Math.floor(options.backlogKeys / 2);
  const peakWatching = (prefix: string): Promise<number> =>
    withNode(context, async ({ url, pid }) => {
      const stop = await startStalledWatchers(session, url, prefix, STALLED_WATCHERS);
      const http = new HttpClient(4);
      try {
        return (await peakMemory(pid, () => writeKeys(http, url, 'written-', keys))).ownMiB;
      } finally {
        http.close();
        await stop();
      }
    });
  return figure({
    part: 'watch',
    what: `memory, peak, ${STALLED_WATCHERS} stalled watchers`,
    unit: 'MiB',
    measured: await peakWatching('written-'),
    beside: { what: 'as many idle ones', value: await peakWatching('other-') },
    target: FLAT,
    note: `private memory, while ${keys.toLocaleString('en')} keys are written`,
  });
}

async function expiryFigure({ say }: PartContext, { url }: Server, server: Watchable): Promise<Figure> {
  say('from an expiry to its event');
  const http = new HttpClient(1);
  const lateMs: number[] = [];
  for (let at = 0; at < EXPIRING_KEYS; at++) {
    const key = `expiring-${at}`;
    const { expiresAt } = await http.json<{ expiresAt: string }>('PUT', `${url}/kv/${key}`, { value: VALUE, ttl: 1 });
    await server.watch(key, () => lateMs.push(Date.now() - Date.parse(expiresAt)));
    await sleep(EXPIRY_APART_MS);
  }
  http.close();
  await sleep(EXPIRY_WAIT_MS);
  if (lateMs.length !== EXPIRING_KEYS) throw new Error(`${EXPIRING_KEYS} expiries made ${lateMs.length} events.`);
  const note = `${EXPIRING_KEYS} keys, median ${median(lateMs).toFixed(0)} ms, least ${Math.min(...lateMs)} ms`;
  return limited('expiry to event, slowest', Math.max(...lateMs), 'ms', WANTED.expiryMs, note);
}

async function mirrorFigure({ say }: PartContext, { url }: Server): Promise<Figure> {
  say('reads of a mirror');
  const http = new HttpClient(1);
  await writeKeys(http, url, 'key-', MIRRORED_KEYS);
  http.close();
  const mirror = await new MeridianClient({ endpoint: url }).mirror('key-');
  mirror.close();
  const keys = Array.from({ length: MIRRORED_KEYS }, (_none, at) => keyOf(at));
  const nanos = Array.from({ length: MIRROR_ROUNDS }, () => {
    const startedMs = performance.now();
    for (let at = 0; at < MIRROR_READS; at++)
      if (mirror.get(keys[at % MIRRORED_KEYS] ?? '') === undefined) throw new Error('The mirror lacks a key.');
    return ((performance.now() - startedMs) * 1e6) / MIRROR_READS;
  });
  const note = `${Math.min(...nanos).toFixed(0)} to ${Math.max(...nanos).toFixed(0)} ns in ${MIRROR_ROUNDS} rounds`;
  return limited(`mirror.get among ${MIRRORED_KEYS} keys`, median(nanos), 'ns', WANTED.mirrorNs, note);
}

async function farFigure({ session, options, say }: PartContext): Promise<Figure> {
  say(`from a write in ${FROM} to its event in ${TO}`);
  const demo = await startDemo(session, true);
  const http = new HttpClient(1);
  const server = watchableNode(demo.url[TO], demo.url[FROM]);
  try {
    const oneWayMs = (await Wan.of(http, demo)).oneWayMs(FROM, TO);
    const change = await audience(server, 'far', 1);
    const addedMs = await repeatFor(options.lagSeconds, async () => (await change()) - oneWayMs);
    const note = `${addedMs.length} writes, 99th percentile ${percentile(addedMs, 0.99).toFixed(1)} ms; the link takes ${oneWayMs.toFixed(1)} ms`;
    return limited('write to event in Tokyo, less the link, median', median(addedMs), 'ms', WANTED.beyondLinkMs, note);
  } finally {
    server.close();
    http.close();
    await demo.stop();
  }
}
