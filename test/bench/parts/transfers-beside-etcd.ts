import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdVersion, startEtcd } from '../etcd.ts';
import { EtcdAccounts } from '../etcd-grpc.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { processorSeconds } from '../processor-time.ts';
import { REGIONS, startDemo } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { Accounts, type Transfer } from '../transfers.ts';
import { warmUp } from '../warm-up.ts';
import { makeStrongNamespace, STRONG_NAMESPACE } from '../workload.ts';
import type { PartContext } from './part.ts';

const KEYS = Array.from({ length: 10_000 }, (_none, at) => `account-${at}`);
const CLIENTS = 64;
/** Nodes tidy up after a commit. That must count as their CPU time, and not slow down the next side. */
const TIDY_MS = 4_500;

interface Side {
  /** One for each member. */
  readonly transfers: readonly Transfer[];
  readonly pids: readonly number[];
  readonly tidyMs: number;
}

type Sides = Readonly<Record<'increments' | 'reads' | 'etcd', Side>>;

interface Round {
  readonly perSecond: number;
  readonly cpuMicros: number;
}

/** Compares three regions with three etcd members on this machine, without delays between them. */
export async function transfersBesideEtcd(context: PartContext): Promise<readonly Figure[]> {
  const version = etcdVersion();
  if (version === undefined) {
    context.say(
      'random accounts are left out, because etcd is not installed. On Debian, run: apt-get install etcd-server',
    );
    return [];
  }
  const demo = await startDemo(context.session, false);
  const etcd = await startEtcd(context.session);
  const http = new HttpClient(CLIENTS);
  const own = REGIONS.map((region) => new Accounts(http, demo.url[region], STRONG_NAMESPACE));
  const others = etcd.members.map(({ url }) => new EtcdAccounts(url));
  try {
    context.say('opening the accounts of both');
    await makeStrongNamespace(demo.url[REGIONS[0]]);
    await Promise.all([own[0]?.open(KEYS), others[0]?.open(KEYS)]);
    const meridian = { pids: REGIONS.map((region) => demo.pid(region)), tidyMs: TIDY_MS };
    const sides: Sides = {
      increments: { ...meridian, transfers: own.map((one) => one.byIncrements) },
      reads: { ...meridian, transfers: own.map((one) => one.byReadAndCommit) },
      etcd: {
        pids: etcd.members.map(({ pid }) => pid),
        tidyMs: 0,
        transfers: others.map((one) => one.byReadAndCommit),
      },
    };
    for (const side of Object.values(sides))
      await warmUp(
        context,
        async () => (await load({ ...side, tidyMs: 0 }, 1, 2 * context.options.loadSeconds)).perSecond,
      );
    // One member comes first, while it is still the last writer of all keys.
    const figures = [
      ...(await compare(context, sides, 1, version)),
      ...(await compare(context, sides, own.length, version)),
    ];
    await own[0]?.checkTotal(KEYS);
    return figures;
  } finally {
    http.close();
    for (const one of others) one.close();
    await Promise.all([demo.stop(), etcd.stop()]);
  }
}

async function compare(
  { options, say }: PartContext,
  sides: Sides,
  members: number,
  version: string,
): Promise<Figure[]> {
  const through = members === 1 ? 'through one member' : `through all ${members}`;
  say(`transfers between random accounts, ${through}`);
  // A load must last well beyond the delay of tidying, or that work would be done after it, and not lower the rate.
  const run = (side: Side) => () => load(side, members, 5 * options.loadSeconds);
  const { increments, reads, etcd } = await interleave(options.rounds, {
    increments: run(sides.increments),
    reads: run(sides.reads),
    etcd: run(sides.etcd),
  });
  const rate = (rounds: readonly Round[]) => median(rounds.map(({ perSecond }) => perSecond));
  const cpu = (rounds: readonly Round[]) => `${median(rounds.map(({ cpuMicros }) => cpuMicros)).toFixed(0)} µs`;
  const line = (name: string, rounds: readonly Round[]): Figure =>
    figure({
      part: 'transactions',
      what: `random accounts, by ${name}, ${through}`,
      unit: 'transfers/s',
      measured: rate(rounds),
      beside: { what: `${version}, read and Txn`, value: rate(etcd) },
      target: { atLeast: 1 },
      note: `CPU time of all members per transfer ${cpu(rounds)}; ${version}: ${cpu(etcd)}`,
    });
  return [line('read and commit', reads), line('increments', increments)];
}

/** Counts only the transfers that were applied. */
async function load({ transfers, pids, tidyMs }: Side, members: number, seconds: number): Promise<Round> {
  const usedSeconds = () => pids.reduce((sum, pid) => sum + (processorSeconds(pid) ?? Number.NaN), 0);
  const [usedBefore, startMs] = [usedSeconds(), performance.now()];
  let applied = 0;
  const work = async (transfer: Transfer): Promise<void> => {
    while (performance.now() < startMs + seconds * 1_000) {
      const from = randomInt(KEYS.length);
      const to = (from + randomInt(1, KEYS.length)) % KEYS.length;
      if (await transfer(KEYS[from] as string, KEYS[to] as string)) applied++;
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_none, at) => work(transfers[at % members] as Transfer)));
  const perSecond = (applied * 1_000) / (performance.now() - startMs);
  await sleep(tidyMs);
  return { perSecond, cpuMicros: ((usedSeconds() - usedBefore) * 1e6) / applied };
}
