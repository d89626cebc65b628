import { NEWEST, type Release } from '../../released/releases.ts';
import { bulkLoad, LOAD_CONNECTIONS, valueAt } from '../bulk-load.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { residentMemory } from '../resident-memory.ts';
import { startNode } from '../servers.ts';
import { median } from '../statistics.ts';
import type { Part, PartContext } from './part.ts';

const PUTS = 500;
const MEBIBYTE = 1024 * 1024;
/** The release is slow with more keys. */
const RELEASE_KEYS_MAX = 4_000_000;

interface Grown {
  readonly count: number;
  readonly firstTenth: number;
  readonly lastTenth: number;
  readonly keysPerSecond: number;
  readonly longestMs: number;
  readonly putMs: { readonly before: number; readonly after: number };
  readonly bytesPerKey: number;
  readonly memoryMiB: number;
}

/** Loads many keys into a node of this version, and into one of the previous release. */
export const growthPart: Part = async (context) => {
  const figures: Figure[] = [];
  const releases = new Map<number, Grown>();
  for (const count of context.options.growthKeys) {
    const releaseCount = Math.min(count, RELEASE_KEYS_MAX);
    const release = releases.get(releaseCount) ?? (await grow(context, releaseCount, NEWEST));
    releases.set(releaseCount, release);
    figures.push(...detailsOf(await grow(context, count), release));
  }
  return figures;
};

function detailsOf(now: Grown, release: Grown): readonly Figure[] {
  const part = 'growth';
  const keys = `${now.count.toLocaleString('en')} keys`;
  const before = `${NEWEST} with ${release.count.toLocaleString('en')} keys`;
  return [
    row({ what: `bulk load of ${keys}`, unit: 'keys/s', of: ({ keysPerSecond }) => keysPerSecond }),
    figure({
      part,
      what: `bulk load, the last tenth of ${keys}`,
      unit: 'keys/s',
      measured: now.lastTenth,
      beside: { what: 'the first tenth', value: now.firstTenth },
      target: { atLeast: 0.75 },
    }),
    figure({
      part,
      what: 'PUT right after the load, median',
      unit: 'ms',
      measured: now.putMs.after,
      beside: { what: 'before it', value: now.putMs.before },
      target: { atMost: 1 / 0.7 },
    }),
    figure({
      part,
      what: 'longest wait of a batch',
      unit: 'ms',
      measured: now.longestMs,
      beside: { what: 'wanted at most', value: 1_000 },
      target: { atMost: 1 },
      note: `${release.longestMs.toFixed(0)} ms for ${before}`,
    }),
    row({ what: 'disk for each key', unit: 'bytes', of: ({ bytesPerKey }) => bytesPerKey }),
    row({ what: `memory with ${keys}`, unit: 'MiB', of: ({ memoryMiB }) => memoryMiB }),
  ];

  function row({ of, ...more }: Pick<Figure, 'what' | 'unit'> & { readonly of: (grown: Grown) => number }): Figure {
    return figure({
      part,
      ...more,
      measured: of(now),
      beside: { what: before, value: of(release) },
      target: undefined,
    });
  }
}

async function grow({ session, say }: PartContext, count: number, release?: Release): Promise<Grown> {
  const node = await startNode(session, undefined, [], release);
  const http = new HttpClient(LOAD_CONNECTIONS);
  const which = release ?? 'this version';
  try {
    const before = await putMs(http, node.url, 'before');
    const tookMs: number[] = [];
    let longestMs = 0;
    const tenth = count / 10;
    for (let part = 0; part < 10; part++) {
      say(`${which}: ${(part * tenth).toLocaleString('en')} of ${count.toLocaleString('en')} keys`);
      const startedAtMs = performance.now();
      longestMs = Math.max(longestMs, await bulkLoad(http, node.url, part * tenth, (part + 1) * tenth));
      tookMs.push(performance.now() - startedAtMs);
    }
    const after = await putMs(http, node.url, 'after');
    const { store } = await http.json<{ store: { bytesUsed: number } }>('GET', `${node.url}/health`);
    const rate = (ms: number | undefined) => (tenth * 1_000) / (ms ?? Number.NaN);
    return {
      count,
      firstTenth: rate(tookMs[0]),
      lastTenth: rate(tookMs[9]),
      keysPerSecond: rate(tookMs.reduce((sum, ms) => sum + ms, 0) / 10),
      longestMs,
      putMs: { before, after },
      // Without the room that the log has from the start.
      bytesPerKey: (store.bytesUsed - 32 * MEBIBYTE) / count,
      memoryMiB: residentMemory(node.pid).ownMiB,
    };
  } finally {
    http.close();
    await node.stop();
  }
}

async function putMs(http: HttpClient, url: string, prefix: string): Promise<number> {
  const tookMs: number[] = [];
  for (let at = 0; at < PUTS; at++) {
    const startedAtMs = performance.now();
    await http.json('PUT', `${url}/kv/${prefix}-${at}`, { value: valueAt(at) });
    tookMs.push(performance.now() - startedAtMs);
  }
  return median(tookMs);
}
