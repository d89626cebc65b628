import { inspect } from 'node:util';
import { DEFAULT_MEMO_LIMITS, setMemoLimits } from '@meridian/core/base/memo-limits';
import { FAULT_EXEMPTIONS } from '../cluster/fault-exemptions.ts';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { checkResidency } from '../cluster/residency.ts';
import { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { Trace } from '../cluster/trace.ts';
import { RECOVERY_MS, until, untilLagEnds } from '../cluster/waits.ts';
import { checkQuietCluster } from '../ending/end-run.ts';
import { countUses } from '../exemptions.ts';
import { FAULTS } from '../faults/table.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { WORKLOADS } from '../workloads/table.ts';
import type { Fault, Run, Spec, Workload } from './parts.ts';
import { askedSettings, expectPlacements } from './placements.ts';
import { drawPlan, PARTS, type Plan } from './plan.ts';
import type { RunResult } from './run-result.ts';
import { configure, layoutWith, localReadsWith, memoLimitsWith } from './settings.ts';

const SETUP_MS = 10_000;
/** In half of the runs, clients go on for this long after the faults, and meet what the last partition has kept apart. */
const AFTER_FAULTS_MS = 2_000;

/**
 * One run of a cluster: it starts the nodes, injects faults while the workloads run, ends the faults, waits until all is quiet, and has
 * each workload check its result. It depends on nothing but the seed and the names of the parts that it must have (see `drawPlan`).
 */
export function runSeed(seed: number, names: readonly string[] = []): Promise<RunResult> {
  return new Runner(seed, names).play().finally(() => setMemoLimits(DEFAULT_MEMO_LIMITS));
}

class Runner implements Run {
  readonly cluster: SimulatedCluster;
  readonly trace = new Trace();
  readonly workloads: Workload[] = [];
  readonly isCalm: boolean;
  readonly #faults: Fault[] = [];
  readonly #seed: number;
  readonly #plan: Plan;
  readonly #random: SeededRandom;
  readonly #time = new VirtualTime();
  readonly #story: string[] = [];
  #isOver = false;
  #error: unknown;

  constructor(seed: number, names: readonly string[]) {
    this.#seed = seed;
    this.#random = new SeededRandom(seed);
    this.#plan = drawPlan(names, this.#random.fork());
    this.isCalm = !Object.keys(FAULTS).some(this.has);
    this.cluster = new SimulatedCluster(layoutWith(this.has), this.#time, this.#random.fork(), this.trace);
    this.cluster.onBrokenInvariant = (line) => this.fail(new Error(line));
    configure(this.cluster, this.has, this.#random.fork());
    this.workloads.push(...this.#create(WORKLOADS));
    this.#faults.push(...this.#create(FAULTS));
    const namespaces = this.workloads.flatMap((workload) => workload.namespaces);
    expectPlacements(this.cluster, namespaces);
    checkResidency(this.cluster, namespaces, this.fail);
  }

  #create<Part>(table: Readonly<Record<string, Spec<Part>>>): readonly Part[] {
    const creators = new Set([...this.#plan].flatMap((name) => table[name]?.create ?? []));
    return [...creators].map((create) => create(this, this.#random.fork()));
  }

  readonly has = (name: string): boolean => {
    if (!Object.hasOwn(PARTS, name)) throw new Error(`there is no part called ${name}`);
    return this.#plan.has(name);
  };

  readonly isOver = (): boolean => this.#isOver;

  readonly tell = (line: string): void => {
    this.#story.push(`${Math.round(this.#time.nowMs)} ${line}`);
    this.trace.add(line);
  };

  readonly fail = (error: unknown): void => {
    this.#error ??= error;
  };

  readonly onWipe = (member: Member): void => {
    for (const workload of this.workloads) workload.onWipe?.(member);
  };

  readonly onRetirement = (member: Member, mayBeRetired: boolean): void => {
    for (const workload of this.workloads) workload.onRetirement?.(member, mayBeRetired);
  };

  get restMs(): number {
    return this.#longest('restMs');
  }

  #longest(duration: 'faultsMs' | 'restMs'): number {
    return Math.max(...[...this.#plan].map((name) => PARTS[name]?.[duration] ?? 0));
  }

  async play(): Promise<RunResult> {
    setMemoLimits(memoLimitsWith(this.has));
    const surrounded = this.workloads.reduce(
      (play, workload) => () => workload.surround?.(play) ?? play(),
      () => this.#runTime(),
    );
    await surrounded().catch(this.fail);
    for (const workload of this.workloads)
      if (this.#error === undefined) await workload.afterwards?.().catch(this.fail);
    return this.#result();
  }

  #runTime(): Promise<void> {
    let isDone = false;
    this.#script().then(() => (isDone = true), this.fail);
    return this.#time.run(() => isDone || this.#error !== undefined);
  }

  async #script(): Promise<void> {
    await this.#setUp();
    let working = this.workloads.length;
    for (const workload of this.workloads) workload.work().then(() => working--, this.fail);
    for (const fault of this.#faults) fault.run().catch(this.fail);
    await this.#time.sleep(this.#longest('faultsMs') * this.#random.between(0.6, 1.1));

    // The next request for a key can repair what a fault has lost. So in half of the runs, none follows the faults.
    this.#isOver = this.#random.chance(0.5);
    for (const fault of this.#faults) await fault.stop();
    this.tell('all faults have ended');
    if (!this.#isOver) await this.#time.sleep(AFTER_FAULTS_MS);
    this.#isOver = true;
    for (const fault of this.#faults) await fault.finish?.();
    await until(this.#time, 'clients to finish', RECOVERY_MS, () => working === 0);
    await untilLagEnds(this.cluster, 'lag to end');

    await Promise.all(this.workloads.map((workload) => workload.verify()));
    for (const workload of this.workloads) await workload.conclude?.();

    await checkQuietCluster(this.cluster, this.#random.fork());
  }

  async #setUp(): Promise<void> {
    const { members } = this.cluster;
    for (const member of members) await this.cluster.start(member);
    await until(this.#time, 'all stores to be filled', SETUP_MS, () =>
      members.every(({ process }) => process?.node.isBootstrapped),
    );
    const { namespaces } = members[0]!.process!.node.service;
    const options = { requestId: 'setup', level: 'quorum', timeoutMs: SETUP_MS } as const;
    const localReads = localReadsWith(this.has, this.cluster.layout, this.#random);
    this.cluster.localReads?.onSetting(localReads);
    const created = this.workloads.flatMap((workload) => workload.namespaces).filter(({ name }) => name !== 'default');
    await Promise.all(
      created.map((namespace) => {
        const settings = askedSettings(this.cluster, namespace);
        return namespaces.put(
          namespace.name,
          settings.mode === 'strong' ? { ...settings, localReads } : settings,
          options,
        );
      }),
    );
    await Promise.all(this.workloads.flatMap((workload) => workload.prepare?.() ?? []));
  }

  #result(): RunResult {
    const { exemptions } = this.cluster;
    const counts: Record<string, number> = {
      runs: 1,
      runsJudged: exemptions.used.size === 0 ? 1 : 0,
      ...countUses('faults', FAULT_EXEMPTIONS, [exemptions]),
      ...this.cluster.localReads?.total(),
    };
    for (const [name, count] of this.workloads.flatMap((workload) => Object.entries(workload.counts())))
      counts[name] = (counts[name] ?? 0) + count;
    return {
      seed: this.#seed,
      plan: [...this.#plan].join('+'),
      hash: this.trace.hash,
      events: this.#time.eventsFired,
      messages: this.cluster.network.delivered,
      virtualMs: this.#time.nowMs,
      counts,
      failure: this.#failure(),
    };
  }

  #failure(): RunResult['failure'] {
    const error = this.#error;
    if (error === undefined) return undefined;
    const { invariant, message, story } =
      error instanceof InvariantBroken ? error : { invariant: 0, message: inspect(error), story: [] };
    const lastEvents = story.length > 0 ? ['', ...story] : [...this.cluster.log.slice(-30), ...this.trace.last];
    return { invariant, message, story: [...this.#story, ...lastEvents] };
  }
}
