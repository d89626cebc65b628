// Plays a seed twice: once with a part that is slow or half broken, and once with that part dead.

import type { NodeName } from '@meridian/core/base/ids';
import { STREAM_LIMITS } from '@meridian/server/node/runtime/limits';
import {
  layoutOf,
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { withDemoDelays } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { endRun } from '../ending/end-run.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { Clients, OPERATIONS, type Result } from './clients.ts';
import { type Begin, cutLinks, killNode, type Part, TROUBLES, type Trouble } from './troubles.ts';

const SHAPES: readonly Regions[] = [
  { us: 1, eu: 1, ap: 1 },
  { us: 1, eu: 1, ap: 1, sa: 1 },
  { us: 3, eu: 1, ap: 1 },
  { us: 3 },
  { us: 1, eu: { sharing: 2 }, ap: 1 },
];
/** All kinds of requests together would never leave a disk or a link idle. */
const OPERATIONS_IN_RUN = 5;
/** The law gives the cluster this long after the trouble has begun, and after it has ended. */
const GRACE_MS = { begun: 10_000, ended: 5_000 };
const WATCHED_MS = { before: 5_000, during: 12_000, after: 5_000 };
/** What still counts as no worse. A part that adds less than this is not worth a move to another node. */
const TOLERANCES = [
  { name: 'median', share: 0.5, times: 1.5, plusMs: 200, answersMin: 8 },
  { name: '90th percentile', share: 0.9, times: 2, plusMs: 500, answersMin: 20 },
];

interface Plan {
  readonly seed: number;
  readonly regions: Regions;
  readonly part: Part;
  readonly operations: readonly string[];
  /** The nodes whose clients are judged. */
  readonly healthy: readonly NodeName[];
}

type Played = Record<keyof typeof WATCHED_MS, readonly Result[]> & {
  readonly isNamed: boolean;
  /** What the last checks have found. */
  readonly atEnd: readonly string[];
};

export interface TwinRuns {
  readonly plan: string;
  readonly compared: number;
  readonly failure: { readonly message: string; readonly story: readonly string[] } | undefined;
}

export async function runSeed(seed: number): Promise<TwinRuns> {
  const random = new SeededRandom(seed);
  const trouble = (TROUBLES[seed % TROUBLES.length] as (typeof TROUBLES)[number])(random);
  const plan = drawPlan(seed, trouble, random);
  const story: string[] = [];
  const slow = await play(plan, trouble.begin, story);
  // If clients have fared as well as before the trouble, the second run could change nothing.
  const isUnharmed = [slow.during, slow.after].every(
    (responses) => worseThan(responses, [slow.before], 0).length === 0,
  );
  const dead = isUnharmed ? slow : await play(plan, trouble.isOfLinks ? cutLinks : killNode, []);
  const { trace } = trouble;
  const hasHadEffect = trace === undefined || story.some((line) => line.includes(trace));
  const findings = [
    ...worseThan(slow.during, [dead.during, slow.before]).map((line) => `worse than if it were dead: ${line}`),
    ...worseThan(slow.after, [dead.during, slow.before], 0).map((line) => `afterwards: ${line}`),
    ...(trouble.isSevere && hasHadEffect && !slow.isNamed ? ['the status does not name it'] : []),
    ...slow.atEnd,
    ...(isUnharmed ? [] : dead.atEnd.map((line) => `if it is dead: ${line}`)),
  ];
  const { node, links } = plan.part;
  const about = `${trouble.about} at ${links.length === 1 ? links[0]?.join(' and ') : node} in ${JSON.stringify(plan.regions)}`;
  const failure = findings.length === 0 ? undefined : { message: [about, ...findings].join('\n  '), story };
  return { plan: about, compared: slow.during.length, failure };
}

function drawPlan(seed: number, { isOfLinks, needs = [] }: Trouble, random: SeededRandom): Plan {
  const regions = random.pick(SHAPES);
  const nodes = layoutOf(regions).regions.flatMap((region) => region.nodes);
  // Nodes in `us` lie in the middle, so others depend on them most.
  const ownStore = nodes.filter(({ region }) => typeof regions[region] === 'number');
  const { name: node } = random.pick(random.chance(0.7) ? nodes.filter(({ region }) => region === 'us') : ownStore);
  const healthy = nodes.map(({ name }) => name).filter((name) => name !== node);
  const ends = isOfLinks && random.chance(0.3) ? [random.pick(healthy)] : healthy;
  const operations = [...needs, ...random.shuffled(OPERATIONS).slice(0, OPERATIONS_IN_RUN)];
  return { seed, regions, operations, part: { node, links: ends.map((end) => [node, end]) }, healthy };
}

async function play(
  { seed, regions, operations, part, healthy }: Plan,
  begin: Begin,
  story: string[],
): Promise<Played> {
  const [random, clients] = [new SeededRandom(seed), new Clients(operations)];
  let played: Played | undefined;
  const prepare = (cluster: TestCluster): void => {
    withDemoDelays(cluster);
    Object.assign(cluster.simulated, { streamLimits: STREAM_LIMITS, watchLimits: {} });
  };
  const run = async (cluster: TestCluster): Promise<void> => {
    const { time } = cluster;
    const responsesOf = async (graceMs: number, ms: number): Promise<readonly Result[]> => {
      await time.sleep(graceMs);
      const from = clients.answers.length;
      await time.sleep(ms);
      return clients.answers.slice(from);
    };
    await createNamespaces(cluster, regions);
    for (const node of [...healthy, part.node]) await clients.start(cluster, node, node !== part.node, random);
    const before = await responsesOf(2_000, WATCHED_MS.before);
    cluster.simulated.log.push(`${Math.round(time.nowMs)} the trouble begins`);
    const end = begin(cluster, part, random);
    const during = await responsesOf(GRACE_MS.begun, WATCHED_MS.during);
    const isNamed = await isNamedBy(cluster, healthy.at(-1) as NodeName, part.node);
    await end();
    cluster.simulated.log.push(`${Math.round(time.nowMs)} the trouble ends`);
    const after = await responsesOf(GRACE_MS.ended, WATCHED_MS.after);
    clients.isOver = true;
    await time.sleep(GRACE_MS.ended);
    story.push(
      ...cluster.simulated.log,
      ...clients.answers.filter((one) => hasFailed(one) || one.ms > 1_000).map(lineOf),
    );
    // A response that comes during the last checks is too late.
    const responses = structuredClone({ before, during, after });
    played = { ...responses, isNamed, atEnd: await findingsAtEnd(cluster, clients, random) };
  };
  await onCluster(regions, run, prepare);
  return played as Played;
}

async function findingsAtEnd(cluster: TestCluster, clients: Clients, random: SeededRandom): Promise<string[]> {
  try {
    await clients.leave(cluster);
    await endRun(cluster.simulated, random);
    return [];
  } catch (error) {
    if (error instanceof InvariantBroken) return [error.message];
    throw error;
  }
}

async function createNamespaces(cluster: TestCluster, regions: Regions): Promise<void> {
  const all = Object.entries(regions).map(([name, nodes]) => [name, typeof nodes === 'number' ? nodes : 1] as const);
  const [everywhere, placed] = [Object.fromEntries(all), Object.fromEntries(all.length > 1 ? all.slice(0, -1) : all)];
  const namespaces = {
    sessions: { placement: everywhere },
    placed: { placement: placed },
    bank: { mode: 'strong', placement: everywhere },
    vault: { mode: 'strong', placement: placed },
    leased: { mode: 'strong', placement: everywhere, localReads: 'all' },
  } as const;
  for (const [name, settings] of Object.entries(namespaces))
    await cluster.node('us-1').service.namespaces.put(name, settings, optionsOf());
  await cluster.time.sleep(2_000);
}

/** Whether the status, as `asked` gives it, has something to say of a node. */
async function isNamedBy(cluster: TestCluster, asked: NodeName, troubled: string): Promise<boolean> {
  const nodes = (await cluster.node(asked).service.status.regions()).flatMap((region) => region.nodes);
  return nodes.some(({ name, reachable, problems, unreachable }) =>
    name === troubled
      ? !reachable || problems.length > 0
      : [...problems, ...(unreachable ?? [])].join().includes(troubled),
  );
}

function hasFailed({ code }: Result): boolean {
  return code !== 'no error';
}

function lineOf({ atMs, node, operation, code, ms }: Result): string {
  return `${Math.round(atMs)} ${node} ${operation}: ${code} after ${Math.round(ms)} ms`;
}

/** Names each kind of request that has fared worse than in all `controls`. A failure counts as infinitely slow. */
function worseThan(
  responses: readonly Result[],
  controls: readonly (readonly Result[])[],
  failuresMax?: number,
): string[] {
  return [...Map.groupBy(responses, ({ operation }) => operation)].flatMap(([operation, own]) => {
    const others = controls.map((control) => control.filter((response) => response.operation === operation));
    const failed = own.filter(hasFailed);
    const allowed = failuresMax ?? (others.flat().some(hasFailed) ? own.length : 0);
    if (failed.length > allowed) return `${failed.length} of ${own.length} fail, as ${lineOf(failed[0] as Result)}`;
    return TOLERANCES.flatMap(({ name, share, times, plusMs, answersMin: responsesMin }) => {
      // Each node has its own distance to the replicas.
      const controlMs = ({ node }: Result): number =>
        Math.max(
          ...others.map((some) =>
            percentile(
              some.filter((one) => one.node === node),
              share,
            ),
          ),
        );
      const late = own
        .filter((one) => hasFailed(one) || one.ms > times * controlMs(one) + plusMs)
        .filter((one) => Number.isFinite(controlMs(one)));
      const [first] = late;
      if (!first || own.length < responsesMin || late.length <= (1 - share) * own.length + 1) return [];
      return `${late.length} of ${own.length} are far above the ${name}, as ${lineOf(first)} instead of ${controlMs(first)} ms`;
    });
  });
}

function percentile(responses: readonly Result[], share: number): number {
  const sorted = Float64Array.from(responses, (one) => (hasFailed(one) ? Number.POSITIVE_INFINITY : one.ms)).sort();
  return Math.round(sorted[Math.floor(share * (sorted.length - 1))] ?? 0);
}
