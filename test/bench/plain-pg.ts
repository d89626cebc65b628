import pg from 'pg';
import type { Database } from './databases.ts';
import type { LoadResult } from './load.ts';
import { median } from './statistics.ts';
import { KEYS, VALUE } from './workload.ts';

/** As many connections as a node has by default. */
const POOL_SIZE = 9;
const BYTES = Buffer.from(VALUE);
const QUERIES = {
  get: (key: number) => ({ name: 'get', text: 'SELECT value FROM bench WHERE key = $1', values: [key] }),
  put: (key: number) => ({
    name: 'put',
    text: 'INSERT INTO bench VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value',
    values: [key, BYTES],
  }),
} as const;

/** An application in this process that uses the table of `fillBenchTable` through a pool, with one prepared statement per call. */
export class PlainPg {
  readonly #pool: pg.Pool;

  constructor({ url }: Database) {
    this.#pool = new pg.Pool({ connectionString: url, max: POOL_SIZE, idleTimeoutMillis: 0 });
  }

  /** @throws Error if a statement fails, or finds no row */
  async run(kind: keyof typeof QUERIES, inFlight: number, seconds: number): Promise<LoadResult> {
    const startedMs = performance.now();
    const latenciesMs: number[] = [];
    let next = 0;
    const work = async (): Promise<void> => {
      for (let atMs = performance.now(); atMs < startedMs + seconds * 1_000; atMs = performance.now()) {
        const { rowCount } = await this.#pool.query<object, unknown[]>(QUERIES[kind](next++ % KEYS));
        if (rowCount !== 1) throw new Error(`A ${kind} through pg affected ${rowCount} rows.`);
        latenciesMs.push(performance.now() - atMs);
      }
    };
    await Promise.all(Array.from({ length: inFlight }, work));
    const requestsPerSecond = (1_000 * latenciesMs.length) / (performance.now() - startedMs);
    return { requestsPerSecond, medianMs: median(latenciesMs), failures: 0 };
  }

  stop(): Promise<void> {
    return this.#pool.end();
  }
}
