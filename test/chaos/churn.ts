import { statSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

const HELP = `Writes, expires and deletes data for a long time, with one region away for half of it, and shows whether disks, memory
and listings stay as they were. Then looks for deleted keys that came back.

  node test/chaos/churn.ts [--seconds 600] [--live 20000] [--rate 1000]

Exit code 0: nothing grew for good, and nothing came back.`;

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '600' },
    live: { type: 'string', default: '20000' },
    rate: { type: 'string', default: '1000' },
    help: { type: 'boolean', short: 'h', default: false },
  },
});
if (values.help) {
  console.log(HELP);
  process.exit(0);
}
const SECONDS = Number(values.seconds);
const LIVE = Number(values.live);
const RATE = Number(values.rate);

const NODES = ['us-1', 'eu-1', 'ap-1'] as const;
const AWAY = 'ap-1';
const BATCH = 200;
const TTL_SECONDS = 10;
/** Deletes follow their writes after so many batches. */
const DELETED_AFTER = 10;
const SAMPLES = 20;
const PAGE = 1_000;
const VALUE = 'x'.repeat(500);
/** Compared with the first sample, once all regions are back. */
const GROWTH_MAX = 1.5;
const HEAP_MB = 160;
/** The time that removal has after the last write. */
const SETTLE_MS = 180_000;

interface Sample {
  readonly atSeconds: number;
  readonly written: number;
  /** What the file of the store takes. It keeps its size, and uses the free part again. */
  readonly diskMb: number;
  /** The part of it that holds data. */
  readonly usedMb: number;
  readonly memoryMb: number;
  readonly listMs: number;
  readonly keys: number;
}

async function sizeOf(path: string): Promise<number> {
  const entries = await readdir(path, { withFileTypes: true });
  const sizes = entries.map(async (entry) => {
    const inner = join(path, entry.name);
    // A compaction may have removed the file since it was listed.
    return entry.isDirectory() ? sizeOf(inner) : (statSync(inner, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
  });
  return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
}

/** Without pages of files. The store's file is mapped, and the system takes its pages back when it needs memory. */
async function memoryOf(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/RssAnon:\s+(\d+)/.exec(status)?.[1]) * 1024;
}

class Churn {
  readonly #cluster: Cluster;
  readonly #startedMs = performance.now();
  #written = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async #batch(node: string, operations: readonly object[]): Promise<void> {
    const response = await fetch(`${this.#cluster.url(node)}/kv/batch`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ operations }),
    });
    const result = (await response.json()) as { readonly results?: readonly { readonly status: number }[] };
    const failed = result.results?.find(({ status }) => status >= 300 && status !== 404);
    if (!result.results || failed) throw new Error(`a batch failed: ${JSON.stringify(failed ?? result)}`);
    this.#written += operations.length;
  }

  async writeLive(): Promise<void> {
    for (let at = 0; at < LIVE; at += BATCH)
      await this.#batch(
        'us-1',
        keysOf('live', at).map((key) => ({ op: 'put', key, value: VALUE })),
      );
  }

  /** Half of the keys expire, half are deleted. The live ones are written again all the time. */
  async run(untilMs: number): Promise<void> {
    for (let round = 0; performance.now() - this.#startedMs < untilMs; round++) {
      const begunMs = performance.now();
      const at = round * BATCH;
      const puts = (name: string, more = {}) =>
        keysOf(name, at).map((key) => ({ op: 'put', key, value: VALUE, ...more }));
      await this.#batch('us-1', puts('expiring', { ttl: TTL_SECONDS }));
      await this.#batch('eu-1', puts('deleted'));
      if (round >= DELETED_AFTER)
        await this.#batch(
          'us-1',
          keysOf('deleted', at - DELETED_AFTER * BATCH).map((key) => ({ op: 'delete', key })),
        );
      await this.#batch(
        'eu-1',
        keysOf('live', at % LIVE).map((key) => ({ op: 'put', key, value: VALUE })),
      );
      const restMs = (4 * BATCH * 1_000) / RATE - (performance.now() - begunMs);
      if (restMs > 0) await new Promise((resolve) => setTimeout(resolve, restMs));
    }
    // The last ones that were not deleted yet.
    const left = await this.keys('us-1', 'deleted-');
    for (let at = 0; at < left.length; at += BATCH)
      await this.#batch(
        'us-1',
        left.slice(at, at + BATCH).map((key) => ({ op: 'delete', key })),
      );
  }

  async sample(node: string): Promise<Sample> {
    const begunMs = performance.now();
    await this.#cluster.client(node).listPage({ prefix: 'live-', pageSize: PAGE });
    const listMs = performance.now() - begunMs;
    const { store } = await this.#cluster.client(node).health();
    return {
      atSeconds: Math.round((performance.now() - this.#startedMs) / 1_000),
      written: this.#written,
      diskMb: Math.round((await sizeOf(this.#cluster.storeDirectory(node))) / 1e6),
      usedMb: Math.round(Number(store.bytesUsed) / 1e6),
      memoryMb: Math.round((await memoryOf(this.#cluster.process(node).pid)) / 1e6),
      listMs: Math.round(listMs),
      keys: Number(store.records),
    };
  }

  async keys(node: string, prefix: string): Promise<readonly string[]> {
    const found: string[] = [];
    for await (const { key } of this.#cluster.client(node).list({ prefix, pageSize: PAGE, values: false }))
      found.push(key);
    return found;
  }
}

function keysOf(name: string, at: number): readonly string[] {
  return Array.from({ length: BATCH }, (_none, index) => `${name}-${at + index}`);
}

async function main(cluster: Cluster): Promise<boolean> {
  await cluster.startAll();
  const churn = new Churn(cluster);
  await churn.writeLive();
  const samples: Sample[] = [];
  const take = async () => {
    const sample = await churn.sample('us-1');
    samples.push(sample);
    console.log(JSON.stringify(sample));
  };
  const writing = churn.run(SECONDS * 1_000);
  let isAway = false;
  for (let at = 1; at <= SAMPLES; at++) {
    await Promise.race([writing, new Promise((resolve) => setTimeout(resolve, (SECONDS * 1_000) / SAMPLES))]);
    if (at === SAMPLES / 4) await cluster.process(AWAY).kill();
    if (at === (SAMPLES * 3) / 4) await cluster.start(AWAY);
    const wasAway: boolean = isAway;
    isAway = at >= SAMPLES / 4 && at < (SAMPLES * 3) / 4;
    if (wasAway !== isAway) console.log(`${AWAY} is ${isAway ? 'away' : 'back'}`);
    await take();
  }
  await writing;
  await cluster.waitUntilConnected();
  const isClean = async () => {
    const healths = await Promise.all(NODES.map((node) => cluster.client(node).health()));
    return healths.every(({ store }) => store.records === LIVE);
  };
  await eventually(isClean, { what: 'stores that hold only live keys', withinMs: SETTLE_MS, everyMs: 1_000 });
  await take();
  const returned = await Promise.all(
    NODES.map(async (node) => [...(await churn.keys(node, 'deleted-')), ...(await churn.keys(node, 'expiring-'))]),
  );
  const [first, last] = [samples[SAMPLES / 4 - 2], samples.at(-1)] as [Sample, Sample];
  const grown = (['usedMb', 'memoryMb'] as const).filter((figure) => last[figure] > GROWTH_MAX * first[figure]);
  console.log(
    `keys that came back: ${returned.map(({ length }) => length).join(', ')}; grown: ${grown.join(', ') || 'nothing'}`,
  );
  return grown.length === 0 && returned.every(({ length }) => length === 0);
}

// With little room, nodes collect garbage early. What grows then is in use, and a leak ends the process.
process.env.NODE_OPTIONS = `--max-old-space-size=${HEAP_MB}`;
const cluster = await newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] }, 20);
try {
  process.exitCode = (await main(cluster)) ? 0 : 1;
} finally {
  await cluster.remove();
}
