// A complete link failure ends most leases before they can cause a stale read, so it tests little. These runs therefore drop and delay
// single types of messages, while all regions read one key and clocks run at different rates. `lease-scenarios.ts` scripts the rare
// interleavings.

import type { LocalReads } from '@meridian/core/cluster/placement/namespace';
import { THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { acceptLoss } from '../scenarios/losses.testing.ts';
import { DRIFT, type Kind, LeaseCluster, type LeaseRun, type Trouble, WRITE_MS } from './lease-cluster.ts';

export const SHARING_SEEDS = 1_000;
const SHARING = { sharing: 2 };
const FAULTS_MS = 40_000;
const KINDS: readonly Kind[] = ['accepts', 'accepts', 'questions', 'replies', 'leases', 'grants', 'news', 'all'];

export type Action = (cluster: LeaseCluster, random: SeededRandom) => unknown;

interface Variant {
  readonly localReads: LocalReads;
  readonly write: Action;
  readonly prepare?: (cluster: LeaseCluster) => void;
  readonly moreFaults?: readonly Action[];
}

/** All regions read by lease all the time, under random faults. Every fourth seed has five regions. In every second thousand, two nodes share most stores. */
export function runSeed(seed: number): Promise<LeaseRun> {
  return runWith(seed, { localReads: 'all', write: (cluster, random) => cluster.write(random.pick(cluster.nodes)) });
}

export function runWith(seed: number, { localReads, write, prepare, moreFaults = [] }: Variant): Promise<LeaseRun> {
  const random = new SeededRandom(seed);
  const isSharing = seed % (2 * SHARING_SEEDS) > SHARING_SEEDS;
  const three = isSharing ? { us: SHARING, eu: seed % 2 ? 1 : SHARING, ap: SHARING } : THREE_REGIONS;
  const regions = seed % 4 === 0 ? { ...three, sa: 1, af: 1 } : three;
  const cluster = new LeaseCluster(regions, () => 1 + random.pick([-DRIFT, 0, DRIFT]));
  const { time, nodes, result } = cluster;
  // Few kinds at a time, so that each is frequent in some runs.
  const faults = [
    onOneLink,
    onOneLink,
    ...[isolate, slowDisk, pause, restart, loseDisk, ...moreFaults].filter(() => random.chance(0.4)),
  ];
  prepare?.(cluster);
  return cluster.play(localReads, async () => {
    const untilMs = time.nowMs + FAULTS_MS;
    const repeat = async (restMsMax: number, step: () => unknown): Promise<void> => {
      while (time.nowMs < untilMs && result.failure === undefined) {
        await time.sleep(random.between(1, restMsMax));
        await step();
      }
    };
    for (const node of nodes) for (const restMs of [60, 500]) void repeat(restMs, () => cluster.read(node));
    const restMs = random.pick([300, 1_500, 4_000]);
    for (let writers = 1 + random.below(2); writers > 0; writers--) void repeat(restMs, () => write(cluster, random));
    await repeat(random.pick([300, 1_000, 2_500]), () => random.pick(faults)(cluster, random));
    if (result.failure !== undefined) return;
    for (const node of nodes) cluster.member(node).disk.slowness = 1;
    await time.sleep(2 * WRITE_MS);
    await acceptLossOfTwoDisks(cluster);
    cluster.trouble({ from: 'us-1', to: 'ap-1', kind: 'accepts' });
    if (!(await cluster.write('us-1'))) result.failure ??= 'a write waits for ever for a reader that renews its lease';
    await cluster.end(seed);
  });
}

/** A new disk can find out just after its bootstrap that it still lacks writes. If a second one is lost then, an operator is needed. */
async function acceptLossOfTwoDisks(cluster: LeaseCluster): Promise<void> {
  if (cluster.lostDisks < 2 || cluster.node('us-1').metrics().openLosses === 0) return;
  await acceptLoss(cluster, 'us-1');
  await cluster.time.sleep(WRITE_MS);
}

function forSomeTime(cluster: LeaseCluster, random: SeededRandom, troubles: readonly Trouble[]): void {
  cluster.time.at(random.between(200, 8_000), cluster.trouble(...troubles));
}

const onOneLink: Action = (cluster, random) => {
  const trouble = { from: random.pick(cluster.nodes), to: random.pick(cluster.nodes), kind: random.pick(KINDS) };
  forSomeTime(cluster, random, [
    random.chance(0.6) ? trouble : { ...trouble, fate: cluster.late(random.between(0, 1_700)) },
  ]);
};

/** A reader gets no values, and soon no leases either. */
const isolate: Action = (cluster, random) => {
  const { nodes, time } = cluster;
  const to = random.pick(nodes);
  forSomeTime(
    cluster,
    random,
    nodes.flatMap((from): Trouble[] => [
      { from, to, kind: 'accepts' },
      { from, to, kind: 'news' },
    ]),
  );
  const leases = nodes.map((other): Trouble => ({ from: to, to: other, kind: 'leases' }));
  time.at(random.between(0, 1_000), () => forSomeTime(cluster, random, leases));
};

const slowDisk: Action = (cluster, random) => {
  cluster.member(random.pick(cluster.nodes)).disk.slowness = random.pick([1, 1, 100, 300]);
};

const pause: Action = async ({ simulated, time }, random) => {
  const member = random.pick(simulated.members);
  simulated.pause(member);
  await time.sleep(random.between(100, 3_500));
  simulated.resume(member);
};

const restart: Action = async (cluster, random) => {
  const node = random.pick(cluster.nodes);
  cluster.crash(node);
  await cluster.start(node);
};

/** Only while all stores are whole. */
const loseDisk: Action = async (cluster, random) => {
  if (!cluster.nodes.every((node) => cluster.node(node).isBootstrapped)) return;
  const node = random.pick(cluster.nodes);
  if (cluster.member(node).process?.store.shared) return;
  cluster.wipe(node);
  cluster.lostDisks += 1;
  await cluster.start(node);
};
