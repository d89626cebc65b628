// Meridian beside etcd behind the delays of the demo, for keys that belong to one user, who sometimes moves to another region.

import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { etcdVersion, startEtcd } from '../etcd.ts';
import { EtcdCounters } from '../etcd-grpc.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { type Demo, REGIONS, type Region, startDemo } from '../servers.ts';
import { interleave, median, spreadOf } from '../statistics.ts';
import { Wan } from '../wan.ts';
import type { Part } from './part.ts';
import { timesMs } from './rounds.ts';

const SAMPLES = 9;
/** A user pauses between two requests. By then every region has heard of the last write. */
const PAUSE_MS = 500;
const NAMESPACES = { plain: { mode: 'strong' }, home: { mode: 'strong', localReads: 'home' } } as const;
/** Stores ask for leases after their first read in a namespace. */
const LEASES_MS = 3_000;

/** A store as the application of one region sees it. */
interface Counters {
  put(key: string, count: number): Promise<unknown>;
  /** A linearizable read. */
  get(key: string): Promise<number | undefined>;
  /** Reads the count, and writes the next one on the condition that it has not changed. */
  update(key: string): Promise<unknown>;
}

type Side = (region: Region) => Counters;

interface Row {
  readonly namespace: keyof typeof NAMESPACES;
  /** Whether the key was last written in the region farthest away, and not in this one. */
  readonly hasMoved: boolean;
  readonly request: (counters: Counters, key: string) => Promise<unknown>;
  /** The count of the key afterwards. It begins at 1. */
  readonly count: number;
}

const read = { request: (counters, key) => counters.get(key), count: 1 } satisfies Partial<Row>;
const write = { request: (counters, key) => counters.put(key, 2), count: 2 } satisfies Partial<Row>;
const update = { request: (counters, key) => counters.update(key), count: 2 } satisfies Partial<Row>;

const ROWS: Readonly<Record<string, Row>> = {
  'a read and then a write of one key': { namespace: 'plain', hasMoved: false, ...update },
  'a read at home': { namespace: 'home', hasMoved: false, ...read },
  'a read after the user has moved': { namespace: 'home', hasMoved: true, ...read },
  'a write after the user has moved': { namespace: 'home', hasMoved: true, ...write },
};

export const homePart: Part = async ({ session, options, say }) => {
  const version = etcdVersion();
  if (version === undefined) throw new Error('etcd is not installed. On Debian, run: apt-get install etcd-server');
  const demo = await startDemo(session, true);
  const http = new HttpClient(1);
  const wan = await Wan.of(http, demo).finally(() => http.close());
  const etcd = await startEtcd(session, REGIONS.length, (from, to) =>
    wan.oneWayMs(REGIONS[from] as Region, REGIONS[to] as Region),
  );
  const members = etcd.members.map(({ url }) => new EtcdCounters(url));
  const farthestFrom = (region: Region): Region =>
    REGIONS.filter((other) => other !== region).reduce((one, other) =>
      wan.oneWayMs(region, one) > wan.oneWayMs(region, other) ? one : other,
    );
  try {
    const figures: Figure[] = [];
    for (const [name, row] of Object.entries(ROWS)) {
      say(name);
      let runs = 0;
      const measure = (side: Side) => () =>
        Promise.all(
          REGIONS.map((region) =>
            medianMs(row, side(region), side(row.hasMoved ? farthestFrom(region) : region), `${name}/${runs++}`),
          ),
        );
      const rounds = await interleave(options.rounds, {
        own: measure(await meridianSide(demo, row.namespace)),
        other: measure((region) => members[REGIONS.indexOf(region)] as Counters),
      });
      for (const [at, region] of REGIONS.entries()) {
        const [own, other] = [rounds.own.map((ms) => ms[at] as number), rounds.other.map((ms) => ms[at] as number)];
        const beside = { what: version, value: median(other) };
        const common = { part: 'home', what: `${name} in ${region}`, unit: 'ms', target: undefined } as const;
        figures.push(figure({ ...common, measured: median(own), spread: spreadOf(own), beside }));
      }
    }
    return figures;
  } finally {
    for (const member of members) member.close();
    await Promise.all([demo.stop(), etcd.stop()]);
  }
};

/** Each sample is the first request for a key since `writer` wrote it. */
async function medianMs({ request, count }: Row, user: Counters, writer: Counters, prefix: string): Promise<number> {
  const keys = Array.from({ length: SAMPLES }, (_none, at) => `${prefix}/${at}`);
  await Promise.all(keys.map((key) => writer.put(key, 1)));
  await sleep(PAUSE_MS);
  const times = await timesMs(SAMPLES, (at) => request(user, keys[at] as string));
  const counts = await Promise.all(keys.map((key) => user.get(key)));
  if (counts.some((one) => one !== count)) throw new Error(`${prefix} has ${counts.join()} instead of ${count}.`);
  return median(times);
}

async function meridianSide(demo: Demo, namespace: Row['namespace']): Promise<Side> {
  const clients = REGIONS.map((region) => new MeridianClient({ endpoint: demo.url[region], namespace }));
  await clients[0]?.putNamespace(namespace, NAMESPACES[namespace]);
  await Promise.all(clients.map((client) => client.get('none')));
  await sleep(LEASES_MS);
  return (region) => {
    const client = clients[REGIONS.indexOf(region)] as MeridianClient;
    return {
      put: (key, count) => client.put(key, count),
      get: async (key) => (await client.get<number>(key))?.value,
      update: (key) => client.update<number>(key, (count = 0) => count + 1),
    };
  };
}
