import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { residentMemory } from '../resident-memory.ts';
import { type Server, startNode } from '../servers.ts';
import { VALUE } from '../workload.ts';
import type { Part } from './part.ts';

/** New keys a second, in a namespace of each mode. */
const RATES = { eventual: 1_000, strong: 200 } as const;
const BATCH_KEYS = 200;
const TTL_SECONDS = 10;
const SAMPLES = 240;
const GROWTH = { atMost: 1.2 };

const MEASURES = { disk: 'MiB', memory: 'MiB', 'rows in the store': 'keys' } as const;
type Sample = Readonly<Record<keyof typeof MEASURES, number>>;

/** Writes ever new keys that expire, so that the live data stays the same. Disk and memory should then stay the same too. */
export const expiryPart: Part = async ({ session, options, say }) => {
  const [node, http] = [await startNode(session), new HttpClient(4, 60_000)];
  const [startMs, forMs] = [performance.now(), options.expiryMinutes * 60_000];
  const until = (ms: number) => sleep(Math.max(0, startMs + ms - performance.now()));
  const samples: Sample[] = [];
  let [written, failed] = [0, 0];

  const write = async (mode: string, rate: number): Promise<void> => {
    const url = `${node.url}/namespaces/${mode}`;
    await http.json('PUT', url, { mode });
    for (let dueMs = 0; dueMs < forMs; dueMs += (1_000 * BATCH_KEYS) / rate) {
      await until(dueMs);
      const count = await writeBatch(http, url);
      written += count;
      failed += BATCH_KEYS - count;
    }
  };
  const watch = async (): Promise<void> => {
    while (samples.length < SAMPLES) {
      await until(((samples.length + 1) * forMs) / SAMPLES);
      const count = samples.push(await sampleOf(http, node, written));
      if (count % 8 === 0) say(`${written} expiring keys are written: ${JSON.stringify(samples.at(-1))}`);
    }
  };
  try {
    await Promise.all([watch(), ...Object.entries(RATES).map(([mode, rate]) => write(mode, rate))]);
    return detailsOf(samples, `${written} expiring keys and ${failed} failed writes`);
  } finally {
    http.close();
    await node.stop();
  }
};

/** Returns how many writes were acknowledged. */
async function writeBatch(http: HttpClient, url: string): Promise<number> {
  const put = () => ({ op: 'put', key: randomUUID(), value: VALUE, ttl: TTL_SECONDS });
  const operations = Array.from({ length: BATCH_KEYS }, put);
  const { results } = await http.json<{ results: { status: number }[] }>('POST', `${url}/kv/batch`, { operations });
  return results.filter(({ status }) => status < 300).length;
}

async function sampleOf(http: HttpClient, node: Server, written: number): Promise<Sample> {
  const { text } = await http.send('GET', `${node.url}/metrics`);
  const metric = (name: string) => Number(new RegExp(`^meridian_${name}\\S* (\\S+)`, 'm').exec(text)?.[1]);
  return {
    disk: Math.round(metric('store_used_bytes') / 2 ** 20),
    memory: Math.round(residentMemory(node.pid).ownMiB),
    'rows in the store': written - metric('records_removed_total'),
  };
}

/** In the first quarter, caches and logs still fill up. */
function detailsOf(samples: readonly Sample[], load: string): Figure[] {
  const peak = (name: string, quarter: number): number => {
    const within = samples.slice(((quarter - 1) * SAMPLES) / 4, (quarter * SAMPLES) / 4);
    return Math.max(...within.map((sample) => sample[name as keyof Sample]));
  };
  return Object.entries(MEASURES).map(([name, unit]) =>
    figure({
      part: 'expiry',
      what: `peak of ${name} in the last quarter of ${load}`,
      unit,
      measured: peak(name, 4),
      beside: { what: 'in the second quarter', value: peak(name, 2) },
      target: GROWTH,
    }),
  );
}
