import { THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { DRIFT, type Kind, LeaseCluster, type LeaseRun, type Trouble } from './lease-cluster.ts';

/**
 * Faults that are too rare at random. In each scenario the reader has confirmed the key with a lease of the grantor, whose clock is faster than its
 * own. The writer grants it no lease, and it hears nothing of what is chosen.
 */

export const [GRANTOR, WRITER, READER] = ['us-1', 'eu-1', 'ap-1'];
/** Each scenario is played at so many distances from the ticks of the nodes. */
const VARIANTS = 5;

export const toReader = (from: string, kind: Kind): Trouble => ({ from, to: READER, kind });
export const fromReader = (to: string, kind: Kind): Trouble => ({ from: READER, to, kind });
export const NO_VALUES = [toReader(WRITER, 'questions'), toReader(GRANTOR, 'questions')];

/** Lets the lease run out. Returns what gives the reader a new one, a round trip later. */
export async function withoutLease(cluster: LeaseCluster): Promise<() => void> {
  let last = (): void => {};
  const end = cluster.trouble({
    ...fromReader(GRANTOR, 'leases'),
    fate: (send) => {
      last = send;
    },
  });
  await cluster.time.sleep(4_000);
  return () => {
    end();
    last();
  };
}

/** The grantor comes back, and the write begins as soon as it can respond. */
async function writeAfterStart(cluster: LeaseCluster): Promise<void> {
  await cluster.start(GRANTOR);
  const isBack = () =>
    cluster.node(GRANTOR).isBootstrapped &&
    cluster
      .node(WRITER)
      .metrics()
      .peers.every(({ reachable }) => reachable);
  do await cluster.time.sleep(50);
  while (!isBack());
  await cluster.write(WRITER);
}

const SCENARIOS: readonly ((cluster: LeaseCluster, letNewsPass: () => void) => Promise<unknown>)[] = [
  // The reader has promised a higher ballot, which nobody else has seen.
  async (cluster) => {
    cluster.trouble(fromReader(GRANTOR, 'questions'), fromReader(WRITER, 'questions'));
    await cluster.write(READER, 300);
    await cluster.write(WRITER);
  },
  // It misses a write between two leases.
  async (cluster) => {
    const renew = await withoutLease(cluster);
    cluster.trouble(...NO_VALUES);
    await cluster.write(WRITER);
    renew();
    await cluster.time.sleep(200);
  },
  // It is cut off.
  async (cluster) => {
    cluster.trouble(...NO_VALUES, fromReader(GRANTOR, 'leases'));
    await cluster.write(WRITER);
  },
  // Likewise, and its last leases come late.
  async (cluster) => {
    cluster.trouble({ ...toReader(GRANTOR, 'grants'), fate: cluster.late(1_000) });
    await cluster.time.sleep(2_000);
    cluster.trouble(...NO_VALUES, fromReader(GRANTOR, 'leases'));
    await cluster.write(WRITER);
  },
  // Its lease begins while a reply from before a write is on its way.
  async (cluster) => {
    const renew = await withoutLease(cluster);
    cluster.trouble(...NO_VALUES, fromReader(WRITER, 'questions'), {
      ...toReader(GRANTOR, 'replies'),
      fate: cluster.late(500),
    });
    const reading = cluster.read(READER);
    await cluster.time.sleep(80);
    await cluster.write(WRITER);
    renew();
    await reading;
  },
  // Its lease begins, and it reads, while the grantor writes an acceptance to its disk.
  (cluster) => duringSlowWrite(cluster, GRANTOR, 300),
  // The grantor has accepted a value before the lease, and the writer's own disk decides it later.
  (cluster) => {
    cluster.trouble({ ...fromReader(GRANTOR, 'questions'), fate: cluster.late(100) });
    // Even the fastest write of that disk outlasts the read.
    return duringSlowWrite(cluster, WRITER, 2_500);
  },
  // The grantor starts anew.
  (cluster) => {
    cluster.trouble(...NO_VALUES, fromReader(GRANTOR, 'leases'));
    cluster.crash(GRANTOR);
    return writeAfterStart(cluster);
  },
  // The grantor loses its disk.
  (cluster) => {
    cluster.trouble(...NO_VALUES, fromReader(GRANTOR, 'leases'));
    cluster.wipe(GRANTOR);
    return writeAfterStart(cluster);
  },
  unnoticedLoss,
  // The reader is taken for dead and replaced, but still serves clients.
  async (cluster, letNewsPass) => {
    letNewsPass();
    const former = await cluster.replaceRunning(READER);
    while (!cluster.node(READER).isBootstrapped) await cluster.time.sleep(20);
    await cluster.write(WRITER);
    await cluster.read(READER, former);
  },
  // It gets no values, but goes on asking for leases.
  async (cluster) => {
    cluster.trouble(...NO_VALUES);
    await cluster.write(WRITER);
  },
];

/** Among five regions, the grantor loses its disk, and is bootstrapped again without the reader, which has a second lease. */
function unnoticedLoss(cluster: LeaseCluster): Promise<void> {
  cluster.trouble(...NO_VALUES, { from: WRITER, to: 'sa-1', kind: 'questions' });
  cluster.wipe(GRANTOR);
  cluster.split(GRANTOR, READER);
  return writeAfterStart(cluster);
}

async function duringSlowWrite(cluster: LeaseCluster, slow: string, slowness: number): Promise<void> {
  const renew = await withoutLease(cluster);
  cluster.trouble(...NO_VALUES);
  const { disk } = cluster.member(slow);
  // If the reader wrote last, the writer has no cached ballot, and its own promise must pass first.
  if (cluster.firstSetting !== 'home') disk.slowness = slowness;
  const writing = cluster.write(WRITER);
  await cluster.time.sleep(10);
  disk.slowness = slowness;
  renew();
  await cluster.time.sleep(120);
  await cluster.read(READER);
  disk.slowness = 1;
  await writing;
  await cluster.time.sleep(300);
}

/** In the second and the fourth quarter, all stores are databases. In the second half, the reader is the key's home. */
export const SCENARIO_SEEDS = 4 * SCENARIOS.length * VARIANTS;

/** One variant of each scenario in each quarter, and another variant in the next quarter. */
export const SAMPLED_SEEDS = Array.from({ length: 4 * SCENARIOS.length }, (_none, at) => {
  const [quarter, scenario] = [Math.floor(at / SCENARIOS.length), at % SCENARIOS.length];
  return 1 + scenario + SCENARIOS.length * (quarter * VARIANTS + ((quarter + scenario) % VARIANTS));
});

export function runSeed(seed: number): Promise<LeaseRun> {
  const scene = SCENARIOS[(seed - 1) % SCENARIOS.length];
  const regions = scene === unnoticedLoss ? { ...THREE_REGIONS, sa: 1, af: 1 } : THREE_REGIONS;
  const cluster = new LeaseCluster(regions, (node) => 1 + (node === READER ? -DRIFT : DRIFT));
  const isAtHome = seed > SCENARIO_SEEDS / 2;
  if ((seed - 1) % (SCENARIO_SEEDS / 2) >= SCENARIO_SEEDS / 4)
    for (const member of cluster.simulated.members) member.disk = cluster.simulated.newServer();
  return cluster.play(isAtHome ? 'home' : ['ap'], async () => {
    cluster.trouble(fromReader(WRITER, 'leases'), fromReader('af-1', 'leases'));
    await cluster.write(isAtHome ? READER : WRITER);
    await cluster.settle();
    await cluster.time.sleep(110 * (Math.floor((seed - 1) / SCENARIOS.length) % VARIANTS));
    await cluster.read(READER);
    await cluster.time.sleep(300);
    await cluster.read(READER);
    await scene?.(cluster, cluster.trouble(toReader(WRITER, 'news'), toReader(GRANTOR, 'news')));
    for (let reads = 0; reads < 2; reads++) await cluster.read(READER);
    await cluster.end(seed);
  });
}
