import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Load, LoadResult } from './load.ts';

/** The used part of `autocannon`, which has no type definitions. */
type Autocannon = (options: {
  url: readonly string[];
  connections: number;
  duration: number;
  requests: readonly { setupRequest(request: object): object }[];
}) => Promise<{
  duration: number;
  requests: { total: number };
  latency: { p50: number };
  errors: number;
  timeouts: number;
  non2xx: number;
}>;

const autocannon = createRequire(import.meta.url)('autocannon') as Autocannon;
const {
  urls,
  connections,
  seconds,
  requests: all = [],
} = JSON.parse(readFileSync(process.argv[2] ?? '', 'utf8')) as Load;
let at = 0;
const setupRequest = (request: object): object => {
  at = (at + 1) % all.length;
  return { ...request, ...all[at] };
};
const { duration, requests, latency, ...failed } = await autocannon({
  url: urls,
  connections,
  duration: seconds,
  requests: [{ setupRequest }],
});
const requestsPerSecond = requests.total / duration;
const result: LoadResult = {
  requestsPerSecond,
  // `autocannon` reports whole milliseconds. With one connection, the mean computed from the rate is more precise.
  medianMs: connections === 1 ? 1_000 / requestsPerSecond : latency.p50,
  failures: failed.errors + failed.timeouts + failed.non2xx,
};
console.log(JSON.stringify(result));
