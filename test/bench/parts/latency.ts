import { setTimeout as sleep } from 'node:timers/promises';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { REGIONS, startDemo } from '../servers.ts';
import { median, spreadOf } from '../statistics.ts';
import { Wan } from '../wan.ts';
import { VALUE } from '../workload.ts';
import type { Part } from './part.ts';
import { nearestMs, timesMs } from './rounds.ts';

const SAMPLES = 7;
/** Until all replicas know of a write. */
const SETTLE_MS = 600;
const GUARANTEES = [
  { what: 'eventual', settings: {}, level: 'eventual' },
  { what: 'quorum', settings: {}, level: 'quorum' },
  { what: 'strong, in an eventual namespace', settings: {}, level: 'strong' },
  { what: 'strong namespace', settings: { mode: 'strong' }, level: 'strong' },
  { what: 'strong namespace with local reads', settings: { mode: 'strong', localReads: 'all' }, level: 'strong' },
] as const;

/** What a client in each region waits for each guarantee, with the demo's delays. Each write has a new key. */
export const latencyPart: Part = async ({ session, options, say }) => {
  const demo = await startDemo(session, true);
  const http = new HttpClient(1);
  try {
    const wan = await Wan.of(http, demo);
    const figures: Figure[] = [];
    for (const [at, { what, settings, level }] of GUARANTEES.entries()) {
      say(what);
      await http.json('PUT', `${demo.url[REGIONS[0]]}/namespaces/latency-${at}`, settings);
      for (const region of REGIONS) {
        const url = (key: string) =>
          `${demo.url[region]}/namespaces/latency-${at}/kv/${region}-${key}?consistency=${level}`;
        const measure = async (operation: string, work: (key: string) => Promise<unknown>): Promise<void> => {
          const medians: number[] = [];
          for (let round = 0; round < options.rounds; round++)
            medians.push(median(await timesMs(SAMPLES, (sample) => work(`${round}-${sample}`))));
          const measured = { measured: median(medians), spread: spreadOf(medians) };
          const beside = { what: 'one round trip', value: nearestMs(wan, region) };
          const title = `${what}: ${operation} in ${region}`;
          figures.push(figure({ part: 'latency', what: title, unit: 'ms', ...measured, beside, target: undefined }));
        };
        await measure('write', (key) => http.json('PUT', url(key), { value: VALUE }));
        await sleep(SETTLE_MS);
        await measure('read', () => http.json('GET', url('0-0')));
      }
    }
    return figures;
  } finally {
    http.close();
    await demo.stop();
  }
};
