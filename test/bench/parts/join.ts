import { setTimeout as sleep } from 'node:timers/promises';
import { estimateChangeSeconds } from '@meridian/server/cli/layout/layout-plan';
import { bulkLoad } from '../bulk-load.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { type Server, startGrowingRegion } from '../servers.ts';
import { keysHeld } from '../wan.ts';
import type { Part, PartContext } from './part.ts';

const TARGET_KEYS_PER_SECOND = 10_000;
const NAMESPACES_AT_ONCE = 50;
const POLL_MS = 250;
const WAIT_MS_MAX = 900_000;

/** A second store joins a region, beside a distant one. The time is that of all phases. */
export const joinPart: Part = async (context) => [
  ...(await detailsOf(context, 1)),
  ...(await detailsOf(context, 1_000)),
];

async function detailsOf({ session, options, say }: PartContext, namespaces: number): Promise<readonly Figure[]> {
  const what = `a store joins ${options.joinedKeys.toLocaleString('en')} keys in ${namespaces.toLocaleString('en')} namespace${namespaces > 1 ? 's' : ''}`;
  say(what);
  const region = await startGrowingRegion(session, 1, true);
  const [first, far] = region.servers as [Server, Server];
  const http = new HttpClient(NAMESPACES_AT_ONCE);
  try {
    const urls = Array.from({ length: namespaces }, (_none, at) => `${first.url}/namespaces/tenant-${at}`);
    for (let at = 0; at < namespaces; at += NAMESPACES_AT_ONCE)
      await Promise.all(urls.slice(at, at + NAMESPACES_AT_ONCE).map((url) => http.json('PUT', url, {})));
    for (const url of urls) await bulkLoad(http, url, 0, options.joinedKeys / namespaces);
    await until(async () => (await keysHeld(http, far.url)) >= options.joinedKeys);
    // The sizes of a store lag behind an import, and each plan counts on.
    await until(async () => (await region.plan()).refill.keys > 0.9 * options.joinedKeys);
    const joining = await region.startJoining();
    const startedAtMs = performance.now();
    const plan = await region.grow();
    const phases = new Map<string, number>();
    await until(async () => {
      const { phase } = await http.json<{ phase: string }>('GET', `${first.url}/admin/rebalance`);
      if (!phases.has(phase)) phases.set(phase, (performance.now() - startedAtMs) / 1_000);
      return phase === 'stable';
    });
    const seconds = (performance.now() - startedAtMs) / 1_000;
    const moved = await keysHeld(http, joining.url);
    await joining.stop();
    const note = [...phases].map(([phase, since]) => `${phase} from ${since.toFixed(0)} s`).join(', ');
    const [wanted, planned] = [TARGET_KEYS_PER_SECOND, estimateChangeSeconds(plan)];
    return [
      figure({
        part: 'join',
        what,
        unit: 'keys/s',
        measured: moved / seconds,
        beside: { what: 'wanted', value: wanted },
        target: { atLeast: 1 },
        note,
      }),
      figure({
        part: 'join',
        what: 'its time or the planned one, whichever is longer',
        unit: 'ms',
        measured: 1_000 * Math.max(seconds, planned),
        beside: { what: seconds > planned ? 'planned' : 'taken', value: 1_000 * Math.min(seconds, planned) },
        target: { atMost: 2 },
        note: `the plan knew of ${plan.refill.keys.toLocaleString('en')} copies to send`,
      }),
    ];
  } finally {
    http.close();
    await Promise.all(region.servers.map((server) => server.stop()));
  }
}

async function until(isSo: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + WAIT_MS_MAX; !(await isSo()); await sleep(POLL_MS))
    if (performance.now() > endMs) throw new Error('The store has not joined within 15 minutes.');
}
