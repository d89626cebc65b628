import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { type Demo, REGIONS, type Region, startDemo } from '../servers.ts';
import { median, percentile } from '../statistics.ts';
import { Accounts, incrementsOf, OPENING_BALANCE } from '../transfers.ts';
import { STRONG_NAMESPACE } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { transfersBesideEtcd } from './transfers-beside-etcd.ts';

const LEASED_NAMESPACE = 'leased';
const SAMPLES_PER_ROUND = 4;
/** Until a commit has been tidied away, and new leases have begun. */
const SETTLE_MS = 5_000;
/** What a model of the protocol takes with the demo's delays, without time for disks. */
const MODEL_MS = {
  'us-east': { own: 96, others: 98, withRead: 194, snapshot: 97, leased: 3 },
  'ap-northeast': { own: 166, others: 168, withRead: 334, snapshot: 167, leased: 3 },
} as const;
const TIME_TARGET = { atMost: 1.1 };
const HOT_CLIENTS_PER_REGION = 4;
/** Transfers a second on two hot keys: by increments as wanted, and by `client.transaction` as in the model. */
const HOT_INCREMENTS_WANTED = 30;
const HOT_READS_IN_MODEL = 5.1;
/** A region starves if it gets less than half of an even share. */
const SHARE_TARGET = { atLeast: 0.5 };

interface Call {
  readonly region: Region;
  readonly startMs: number;
  readonly endMs: number;
  readonly error: string | undefined;
}

type ClientTransfer = (client: MeridianClient, from: string, to: string) => Promise<unknown>;

const byIncrements: ClientTransfer = (client, from, to) => client.transact(incrementsOf(from, to));

const byReadAndCommit: ClientTransfer = (client, from, to) =>
  client.transaction(async (tx) => {
    const [source = 0, target = 0] = await tx.getMany<number>([from, to]);
    tx.put(from, source - 1);
    tx.put(to, target + 1);
  });

/** Measures transfers between two accounts: with the demo's delays alone and on hot keys, then without delays beside etcd. */
export const transactionsPart: Part = async (context) => [
  ...(await figuresWithDelays(context)),
  ...(await transfersBesideEtcd(context)),
];

async function figuresWithDelays(context: PartContext): Promise<readonly Figure[]> {
  const demo = await startDemo(context.session, true);
  const http = new HttpClient(1);
  try {
    const namespaces = `${demo.url['us-east']}/namespaces`;
    await http.json('PUT', `${namespaces}/${STRONG_NAMESPACE}`, { mode: 'strong' });
    await http.json('PUT', `${namespaces}/${LEASED_NAMESPACE}`, { mode: 'strong', localReads: 'all' });
    context.say('single transactions in us-east and ap-northeast');
    const times = await Promise.all(
      (['us-east', 'ap-northeast'] as const).map((region) => timeFigures(context, http, demo, region)),
    );
    const wanted = { what: 'wanted', value: HOT_INCREMENTS_WANTED, target: { atLeast: 1 } };
    const modelled = { what: 'in the model', value: HOT_READS_IN_MODEL, target: undefined };
    return [
      ...times.flat(),
      ...(await hotFigures(context, http, demo, 'increments', byIncrements, wanted)),
      ...(await hotFigures(context, http, demo, 'read and commit', byReadAndCommit, modelled)),
    ];
  } finally {
    http.close();
    await demo.stop();
  }
}

async function timeFigures(
  { options }: PartContext,
  http: HttpClient,
  demo: Demo,
  region: keyof typeof MODEL_MS,
): Promise<readonly Figure[]> {
  const here = new Accounts(http, demo.url[region], STRONG_NAMESPACE);
  const leased = new Accounts(http, demo.url[region], LEASED_NAMESPACE);
  const client = clientIn(demo, region);
  const pair = (name: string, at = 0): [string, string] => [`${region}-${name}-${at}-a`, `${region}-${name}-${at}-b`];
  const samples = Array.from({ length: options.rounds * SAMPLES_PER_ROUND }, (_none, at) => at);
  const foreign = samples.flatMap((at) => [...pair('others', at), ...pair('read', at)]);
  await leased.open(pair('still'));
  await new Accounts(http, demo.url['eu-central'], STRONG_NAMESPACE).open([...foreign, ...pair('still')]);
  await here.open(pair('own'));
  await sleep(SETTLE_MS);
  await leased.read(pair('still'));
  const line = async (
    what: string,
    row: keyof (typeof MODEL_MS)[typeof region],
    work: (at: number) => Promise<unknown>,
  ) => {
    const times: number[] = [];
    for (const at of samples) times.push(await timeMs(() => work(at)));
    return figure({
      part: 'transactions',
      what: `${region}: ${what}`,
      unit: 'ms',
      measured: median(times),
      beside: { what: 'in the model', value: MODEL_MS[region][row] },
      target: TIME_TARGET,
    });
  };
  return [
    await line('commit, keys that this node wrote last', 'own', () => here.byIncrements(...pair('own'))),
    await line('commit, other keys', 'others', (at) => here.byIncrements(...pair('others', at))),
    await line('read for update and commit', 'withRead', (at) => byReadAndCommit(client, ...pair('read', at))),
    await line('snapshot', 'snapshot', () => here.read(pair('still'))),
    await line('snapshot with leases', 'leased', () => leased.read(pair('still'))),
  ];
}

/** @throws Error if the balances differ from what the acknowledged transfers add up to */
async function hotFigures(
  { options, say }: PartContext,
  http: HttpClient,
  demo: Demo,
  name: string,
  transfer: ClientTransfer,
  { target, ...beside }: Figure['beside'] & Pick<Figure, 'target'>,
): Promise<readonly Figure[]> {
  const what = `two hot keys, by ${name}`;
  say(what);
  const keys = [`hot ${name} a`, `hot ${name} b`] as const;
  const accounts = new Accounts(http, demo.url['us-east'], STRONG_NAMESPACE);
  await accounts.open(keys);
  // The time in which the nodes find out that the keys are hot is left out.
  const fromMs = performance.now() + (options.hotSeconds * 1_000) / 3;
  const toMs = fromMs + options.hotSeconds * 1_000;
  const calls = await callUntil(toMs, demo, (client) => transfer(client, ...keys));
  const applied = calls.filter(({ error }) => error === undefined);
  const [taken = 0, given = 0] = (await accounts.read(keys)).map(({ value }) => value - OPENING_BALANCE);
  if (taken + given !== 0 || given < applied.length || given > calls.length)
    throw new Error(
      `${what}: ${applied.length} of ${calls.length} transfers changed the accounts by ${taken} and ${given}.`,
    );
  const counted = applied.filter(({ endMs }) => endMs >= fromMs && endMs < toMs);
  const rate = counted.length / options.hotSeconds;
  const note = describeTable(calls);
  const common = { part: 'transactions', unit: 'transfers/s' } as const;
  return [
    figure({ ...common, what, measured: rate, beside, target, note }),
    ...REGIONS.map((region) =>
      figure({
        ...common,
        what: `${what}, in ${region}`,
        measured: counted.filter((call) => call.region === region).length / options.hotSeconds,
        beside: { what: 'an even share', value: rate / REGIONS.length },
        target: SHARE_TARGET,
      }),
    ),
  ];
}

async function callUntil(
  toMs: number,
  demo: Demo,
  transfer: (client: MeridianClient) => Promise<unknown>,
): Promise<readonly Call[]> {
  const calls: Call[] = [];
  const work = async (region: Region): Promise<void> => {
    const client = clientIn(demo, region);
    while (performance.now() < toMs) {
      const startMs = performance.now();
      const error = await transfer(client).then(() => undefined, String);
      calls.push({ region, startMs, endMs: performance.now(), error });
    }
  };
  await Promise.all(REGIONS.flatMap((region) => Array.from({ length: HOT_CLIENTS_PER_REGION }, () => work(region))));
  return calls;
}

function describeTable(calls: readonly Call[]): string {
  const times = calls.map(({ startMs, endMs }) => endMs - startMs);
  const errors = calls.flatMap(({ error }) => error ?? []);
  const failed = errors.length === 0 ? '' : `; ${errors.length} of ${calls.length} failed, the first with ${errors[0]}`;
  return `a call took ${median(times).toFixed(0)} ms in the median, and ${percentile(times, 1).toFixed(0)} ms at most${failed}`;
}

function clientIn(demo: Demo, region: Region): MeridianClient {
  return new MeridianClient({ endpoint: demo.url[region], namespace: STRONG_NAMESPACE });
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
