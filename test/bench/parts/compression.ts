import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../simulation/ports/seeded-random.ts';
import { eventually } from '../../support/eventually.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { processorSeconds } from '../processor-time.ts';
import { type Demo, REGIONS, startDemo } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import type { Part, PartContext } from './part.ts';

const part = 'compression';
const SIZES = [
  { name: '200 bytes', bytes: 200, speed: { atLeast: 0.98 }, size: undefined },
  { name: '1 KB', bytes: 1_000, speed: { atLeast: 0.9 }, size: undefined },
  { name: '10 KB', bytes: 10_000, speed: { atLeast: 0.9 }, size: { atMost: 0.4 } },
  { name: '1 MB', bytes: 1_000_000, speed: undefined, size: undefined },
] as const;
type Size = (typeof SIZES)[number];
const WRITTEN_BYTES = 96 * 1024 * 1024;
const LARGEST_BYTES = 8_000_000;
const CONNECTIONS = 16;
const [FIRST, SECOND] = REGIONS;

/** What JSON values take in stores and between regions, and what packing them costs a node. */
export const compressionPart: Part = async (context) => {
  const figures: Figure[] = [];
  for (const size of SIZES) {
    context.say(`JSON values of ${size.name}`);
    const demo = await startDemo(context.session, false);
    try {
      if (size.bytes >= 1_000) figures.push(...(await sizeFigures(demo, size)));
      figures.push(...(await speedFigures(context, demo, size)));
      if (size === SIZES.at(-1)) figures.push(await latencyFigure(context, demo));
    } finally {
      await demo.stop();
    }
  }
  return figures;
};

/** Orders of a shop: the same fields again and again, with random ids and amounts. */
function envelopeOf(bytes: number, random: SeededRandom): string {
  const lines: string[] = [];
  for (let length = 0; length < bytes - 100; length += (lines.at(-1) as string).length + 1) {
    const [id, quantity, cents] = [random.below(2 ** 31).toString(16), 1 + random.below(9), random.below(100_000)];
    const state = random.pick(['ordered', 'packed', 'shipped', 'returned']);
    lines.push(JSON.stringify({ article: id, quantity, priceCents: cents, currency: 'EUR', state, giftWrap: false }));
  }
  return `{"value":[${lines.join(',')}]}`;
}

async function sizeFigures(demo: Demo, { name, bytes, size: target }: Size): Promise<readonly Figure[]> {
  const http = new HttpClient(1);
  const random = new SeededRandom(bytes);
  const url = demo.url[FIRST];
  let written = 0;
  for (let at = 0; written < WRITTEN_BYTES;) {
    const values = Array.from({ length: Math.ceil(100_000 / bytes) }, () => envelopeOf(bytes, random));
    const operations = values.map((envelope) => `{"op":"put","key":"order-${at++}",${envelope.slice(1)}`);
    await http.send('POST', `${url}/kv/batch`, `{"operations":[${operations.join(',')}]}`);
    written += values.reduce((sum, { length }) => sum + length, 0);
  }
  type Health = {
    readonly peers: readonly { lagMs: number }[];
  };
  const health = () => http.json<Health>('GET', `${url}/health`);
  await eventually(async () => (await health()).peers.every(({ lagMs }) => lagMs === 0), {
    what: 'the end of the lag',
  });
  const { text } = await http.send('GET', `${url}/metrics`);
  http.close();
  const links = text.split('\n').filter((line) => line.startsWith('meridian_compression_bytes_total{'));
  const sent = Number(links.find((line) => line.includes('"after"') && line.includes(`"${SECOND}"`))?.split(' ')[1]);
  const [before = 0, after = 0] = [...text.matchAll(/^meridian_packed_bytes_total.* (\d+)$/gm)].map(([, bytes]) =>
    Number(bytes),
  );
  const stored = written - before + after;
  const row = (what: string, measured: number, value: number): Figure =>
    figure({
      part,
      what: `${name}: ${what}`,
      unit: 'kB',
      measured: measured / 1_000,
      beside: { what: 'uncompressed', value: value / 1_000 },
      target,
    });
  return [
    row('stored, before the engine compresses its files', stored, written),
    row('between regions', sent, written),
  ];
}

async function speedFigures(
  { options, say }: PartContext,
  demo: Demo,
  { name, bytes, speed }: Size,
): Promise<readonly Figure[]> {
  const body = Buffer.from(envelopeOf(bytes, new SeededRandom(1)));
  const side = (method: string, key: string, headers: Readonly<Record<string, string>>) => () =>
    perProcessorSecond(demo, options.loadSeconds, method, key, headers, method === 'PUT' ? body : undefined);
  // The same bytes under two types of the same length. A node never packs archives.
  const sides = {
    plainPut: side('PUT', 'zip', { 'content-type': 'application/zip' }),
    put: side('PUT', 'any', { 'content-type': 'application/any' }),
    plainGet: side('GET', 'zip', {}),
    get: side('GET', 'any', {}),
    packedGet: side('GET', 'any', { 'accept-encoding': 'zstd' }),
  };
  await warmUp({ options, say }, ...Object.values(sides));
  const { plainPut, put, plainGet, get, packedGet } = await interleave(options.rounds, sides);
  const row = (what: string, measured: readonly number[], beside: readonly number[]): Figure =>
    figure({
      part,
      what: `${name}: ${what}, per second of processor time`,
      unit: 'requests/s',
      measured: median(measured),
      beside: { what: 'not packed', value: median(beside) },
      target: speed,
    });
  return [row('PUT', put, plainPut), row('GET', get, plainGet), row('GET that accepts zstd', packedGet, plainGet)];
}

/** What small writes wait for while one of the largest values arrives twice a second. */
async function latencyFigure({ options }: PartContext, demo: Demo): Promise<Figure> {
  const body = Buffer.from(envelopeOf(LARGEST_BYTES, new SeededRandom(1)));
  const side = (type: string) => async (): Promise<number> => {
    const http = new HttpClient(1);
    const untilMs = performance.now() + 2_000 * options.loadSeconds;
    const sendLarge = async (): Promise<void> => {
      const init = { method: 'PUT', headers: { 'content-type': type }, body };
      while (performance.now() < untilMs)
        await Promise.all([
          fetch(`${demo.url[FIRST]}/kv/largest`, init).then((response) => response.text()),
          sleep(500),
        ]);
    };
    const sending = sendLarge();
    const tookMs: number[] = [];
    for (let atMs = performance.now(); atMs < untilMs; atMs = performance.now()) {
      await http.send('PUT', `${demo.url[FIRST]}/kv/small`, '{"value":1}');
      tookMs.push(performance.now() - atMs);
    }
    await sending;
    http.close();
    return tookMs.sort((left, right) => left - right)[Math.floor(0.99 * tookMs.length)] ?? Number.NaN;
  };
  const sides = { packed: side('application/any'), plain: side('application/zip') };
  const { packed, plain } = await interleave(options.rounds, sides);
  return figure({
    part,
    what: 'p99 of small PUTs while values of 8 MB arrive',
    unit: 'ms',
    measured: median(packed),
    beside: { what: 'not packed', value: median(plain) },
    target: { atMost: 2 },
  });
}

/** This client is slower than the node, so the node's CPU time counts instead of the rate. */
async function perProcessorSecond(
  demo: Demo,
  seconds: number,
  method: string,
  key: string,
  headers: Readonly<Record<string, string>>,
  body: Buffer | undefined,
): Promise<number> {
  const agent = new Agent({ keepAlive: true });
  const before = processorSeconds(demo.pid(FIRST)) ?? Number.NaN;
  const untilMs = performance.now() + seconds * 1_000;
  let count = 0;
  const work = async (_none: unknown, at: number): Promise<void> => {
    for (; performance.now() < untilMs; count++) {
      const sent = request(`${demo.url[FIRST]}/kv/${key}-${at}${method === 'GET' ? '?raw' : ''}`, {
        method,
        headers,
        agent,
      }).end(body);
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} was answered ${response.statusCode}`);
      await once(response.resume(), 'end');
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, work));
  agent.destroy();
  return count / ((processorSeconds(demo.pid(FIRST)) ?? Number.NaN) - before);
}
