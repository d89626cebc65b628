// Meridian beside etcd behind the delays of the demo: what clients in each region wait, and how long they pause when a region dies.

import { setTimeout as sleep } from 'node:timers/promises';
import { etcdVersion, startEtcd } from '../etcd.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { REGIONS, type Region, startDemo } from '../servers.ts';
import type { Session } from '../session.ts';
import { median, spreadOf } from '../statistics.ts';
import { Wan } from '../wan.ts';
import { STRONG_NAMESPACE, VALUE } from '../workload.ts';
import type { Part } from './part.ts';
import { timesMs } from './rounds.ts';

const SAMPLES = 9;
const TIMEOUT_MS = 5_000;
const WRITE_EVERY_MS = 200;
const BEFORE_FAULT_MS = 3_000;
/** A pause that lasts longer is reported as this long. */
const AFTER_FAULT_MS = 12_000;
/** The region in the middle, which is the best place for etcd's leader. */
const [VICTIM, ...SURVIVORS] = REGIONS;
const FAULTS = { 'is killed': 'SIGKILL', 'goes silent': 'SIGSTOP' } as const;

interface Side {
  write(region: Region, key: string): Promise<unknown>;
  read(region: Region, key: string): Promise<unknown>;
  writeBoth(region: Region, keys: readonly string[]): Promise<unknown>;
  readonly victimPid: number;
}

const OPERATIONS: Readonly<Record<string, (side: Side, region: Region, at: number) => Promise<unknown>>> = {
  'write of a new key': (side, region, at) => side.write(region, `${region}-${at}`),
  read: (side, region, at) => side.read(region, `${region}-${at}`),
  'transaction of two keys': (side, region, at) => side.writeBoth(region, [`${region}-a${at}`, `${region}-b${at}`]),
  'write of a key that all regions write': (side, region) => side.write(region, 'shared'),
};

export const farPart: Part = async ({ session, options, say }) => {
  const version = etcdVersion();
  if (version === undefined) throw new Error('etcd is not installed. On Debian, run: apt-get install etcd-server');
  const results = new Map<string, (readonly number[])[]>();
  const note = (what: string, pair: readonly number[]) => results.set(what, [...(results.get(what) ?? []), pair]);
  for (let round = 1; round <= options.rounds; round++)
    for (const [fault, signal] of Object.entries(FAULTS))
      await withBoth(session, async (sides) => {
        say(`round ${round}: latencies, and then ${VICTIM} ${fault}`);
        for (const [name, send] of Object.entries(OPERATIONS)) {
          const measure = async (region: Region): Promise<readonly number[]> =>
            Promise.all(sides.map(async (side) => median(await timesMs(SAMPLES, (at) => send(side, region, at)))));
          for (const [at, pair] of (await Promise.all(REGIONS.map(measure))).entries())
            note(`${name} in ${REGIONS[at]}`, pair);
        }
        const pauses = await Promise.all(sides.map((side) => pausesMs(side, signal)));
        for (const [at, keys] of ['new keys', 'one key'].entries())
          note(
            `pause of writes to ${keys} when ${VICTIM} ${fault}`,
            pauses.map((ofSide) => ofSide[at] as number),
          );
      });
  return [...results].map(([what, pairs]): Figure => {
    const [own, others] = [pairs.map(([ms]) => ms as number), pairs.map(([, ms]) => ms as number)];
    const beside = { what: version, value: median(others) };
    return figure({
      part: 'far',
      what,
      unit: 'ms',
      measured: median(own),
      spread: spreadOf(own),
      beside,
      target: undefined,
    });
  });
};

/** Both run at the same time, because their load is light. */
async function withBoth(session: Session, work: (sides: readonly Side[]) => Promise<void>): Promise<void> {
  const demo = await startDemo(session, true);
  const http = new HttpClient(100, TIMEOUT_MS);
  const wan = await Wan.of(http, demo);
  const etcd = await startEtcd(session, REGIONS.length, (from, to) =>
    wan.oneWayMs(REGIONS[from] as Region, REGIONS[to] as Region),
  );
  const own = (method: string, region: Region, path: string, body?: object) =>
    http.json(method, `${demo.url[region]}/namespaces/${STRONG_NAMESPACE}${path}`, body);
  const other = (region: Region, call: string, body: object) =>
    http.json('POST', `${etcd.members[REGIONS.indexOf(region)]?.url}/v3/kv/${call}`, body);
  const pair = (key: string) => ({ key: btoa(key), value: btoa(VALUE) });
  const sides: readonly Side[] = [
    {
      write: (region, key) => own('PUT', region, `/kv/${key}`, { value: VALUE }),
      read: (region, key) => own('GET', region, `/kv/${key}`),
      writeBoth: (region, keys) =>
        own('POST', region, '/transaction', { operations: keys.map((key) => ({ op: 'put', key, value: VALUE })) }),
      victimPid: demo.pid(VICTIM),
    },
    {
      write: (region, key) => other(region, 'put', pair(key)),
      read: (region, key) => other(region, 'range', { key: btoa(key) }),
      writeBoth: (region, keys) => other(region, 'txn', { success: keys.map((key) => ({ requestPut: pair(key) })) }),
      victimPid: etcd.members[0]?.pid as number,
    },
  ];
  try {
    await own('PUT', VICTIM, '', { mode: 'strong' });
    // The demo would start a killed node again at once.
    process.kill(demo.supervisorPid, 'SIGSTOP');
    await work(sides);
  } finally {
    process.kill(demo.supervisorPid, 'SIGCONT');
    http.close();
    await Promise.all([demo.stop(), etcd.stop()]);
  }
}

/** The longest time without a success in a surviving region: for writes of new keys, and of one key that all regions write. */
async function pausesMs(side: Side, signal: NodeJS.Signals): Promise<readonly number[]> {
  const loads = [false, true].flatMap((isShared) =>
    REGIONS.map((region) => ({ region, isShared, ends: [] as number[] })),
  );
  let count = 0;
  const timer = setInterval(() => {
    for (const { region, isShared, ends } of loads)
      side.write(region, isShared ? 'shared' : `new-${count++}`).then(
        () => ends.push(performance.now()),
        () => undefined,
      );
  }, WRITE_EVERY_MS);
  await sleep(BEFORE_FAULT_MS);
  const fromMs = performance.now();
  process.kill(side.victimPid, signal);
  await sleep(AFTER_FAULT_MS);
  clearInterval(timer);
  if (signal === 'SIGSTOP') process.kill(side.victimPid, 'SIGCONT');
  const longestGap = (ends: readonly number[]): number => {
    const times = [fromMs, ...ends.filter((atMs) => atMs > fromMs), performance.now()];
    return Math.max(...times.slice(1).map((atMs, at) => atMs - (times[at] as number)));
  };
  const surviving = loads.filter(({ region }) => SURVIVORS.some((one) => one === region));
  return [false, true].map((isShared) =>
    Math.max(...surviving.filter((load) => load.isShared === isShared).map(({ ends }) => longestGap(ends))),
  );
}
