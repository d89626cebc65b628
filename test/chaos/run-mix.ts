import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Finding } from '../histories/finding.ts';
import { operationsOf } from '../histories/operation.ts';
import { releasedProgram } from '../released/program.ts';
import { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { eventually } from '../support/eventually.ts';
import { canSetClocks } from '../support/fake-clock.ts';
import { ask } from '../support/http.ts';
import { runAccumulatingClient } from './accumulating-client.ts';
import { openBank, runBank } from './bank.ts';
import { checkBank } from './bank-check.ts';
import { runCountingClient } from './counting-client.ts';
import { Histories } from './histories.ts';
import { MergingClient } from './merging-client.ts';
import type { Mix } from './mix.ts';
import { quietReads } from './quiet-reads.ts';
import { runPlainRegisterClient, runRegisterClient } from './register-client.ts';
import { RegisterOperations } from './register-operations.ts';
import { SERVER_MS } from './request.ts';
import { SessionClient } from './session-client.ts';
import type { ShapeName } from './shapes.ts';
import { type Access, NAMESPACES, type Workload } from './workload.ts';
import { World } from './world.ts';

export interface MixOptions {
  readonly mix: Mix;
  readonly regions: number;
  readonly shape?: ShapeName;
  /** See `WorldOptions`. */
  readonly storeUrl?: string;
  /** How long to inject faults. */
  readonly seconds: number;
  readonly seed: number;
  /** The directory for the histories of this mix. Without it, they are not saved. */
  readonly keep?: string;
  readonly clients?: number;
  /** The total of all clients, as long as requests are fast. */
  readonly requestsPerSecond?: number;
  readonly rttMs?: number;
  /** Uses level quorum without conditions, to test that the checks find violations. */
  readonly isRehearsal?: boolean;
  /** Called with a description of each fault. */
  readonly say?: (text: string) => void;
  /** Called regularly with the progress. */
  readonly progress?: (counts: Counts, leftMs: number) => void;
}

export interface Counts {
  readonly ok: number;
  readonly fail: number;
  readonly info: number;
}

export interface MixResult {
  readonly mix: string;
  readonly counts: Counts;
  readonly faults: number;
  /** Findings by the name of the check. */
  readonly checks: ReadonlyMap<string, readonly Finding[]>;
  /** Why the mix was not run. */
  readonly notPossible?: string;
}

const CLIENTS = 20;
const REQUESTS_PER_SECOND = 200;
const RTT_MS = 4;
/** Without faults no request should fail, not even on a busy machine. */
const GENTLE_REQUEST_MS = 20_000;
const EPOCH_MS = 15_000;
/** How long clients continue after the faults, so that the history includes the recovery. */
const AFTERWARDS_MS = 2_000;
const PROGRESS_MS = 1_000;

/** Starts the regions, runs one mix, and checks the histories. Then removes everything except the saved histories. */
export async function runMix(options: MixOptions): Promise<MixResult> {
  const { mix, regions, shape = 'embedded', rttMs = RTT_MS, say = () => {} } = options;
  if (mix.needsClocks && !canSetClocks())
    return notRun(mix, "it needs Debian's package faketime, which is not installed");
  if (mix.needsDatabases && shape !== 'mixed') return notRun(mix, 'it needs --shape mixed');
  const released = mix.release === undefined ? undefined : await releasedProgram(mix.release);
  const world = await World.start({
    shape,
    regions,
    storeUrl: options.storeUrl,
    rttMs,
    say,
    executable: released,
    canJoin: mix.changesLayout,
    hasRedisPorts: mix.hasMerges,
  });
  try {
    const histories = await work(world, options, released);
    const recovery = await afterwards(world, histories, options);
    const found: readonly (readonly [string, readonly Finding[]])[] = [
      ...histories.check(),
      ...(mix.hasMerges ? [['merging', histories.checkMerges()] as const] : []),
      ...(hasBank(options) ? [['bank', checkBank(operationsOf(histories.bank.events))] as const] : []),
      ['recovery', recovery],
      ...(mix.isGentle ? [['failures elsewhere', histories.failuresElsewhere()] as const] : []),
    ];
    if (options.keep !== undefined) await keepAll(options.keep, options, histories, found, world);
    return { mix: mix.name, counts: histories.counts(), faults: world.faults, checks: new Map(found) };
  } finally {
    await world.remove();
  }
}

/** A rehearsal has no strong namespace, and so no transactions. */
function hasBank({ mix, isRehearsal }: MixOptions): boolean {
  return mix.hasBank === true && !isRehearsal;
}

function notRun({ name }: Mix, notPossible: string): MixResult {
  return { mix: name, counts: { ok: 0, fail: 0, info: 0 }, faults: 0, checks: new Map(), notPossible };
}

interface Run {
  readonly histories: Histories;
  readonly workload: Workload;
  readonly random: SeededRandom;
}

async function work(world: World, options: MixOptions, released: string | undefined): Promise<Histories> {
  const access = await openNamespaces(world, options.isRehearsal ?? false, options.mix.localReads);
  if (hasBank(options)) await openBank({ world, access, requestMs: SERVER_MS });
  const startedMs = performance.now();
  const sinceMs = () => performance.now() - startedMs;
  const histories = new Histories(sinceMs);
  world.onDiskLost = (node) => histories.diskLost(node, sinceMs());
  world.onRestart = (node, isReady) => histories.restarted(node, isReady, sinceMs());
  world.onProgram = (node, executable) => histories.started(node, executable !== undefined, sinceMs());
  for (const node of world.nodes) histories.started(node, released !== undefined, 0);
  const { clients = CLIENTS, requestsPerSecond = REQUESTS_PER_SECOND, seconds, seed, mix } = options;
  let areClientsDone = false;
  const workload: Workload = {
    world,
    access,
    isOver: () => areClientsDone,
    pace: async (random) => {
      if (!areClientsDone) await sleep(random.between(0.5, 1.5) * (clients / requestsPerSecond) * 1_000);
    },
    requestMs: mix.isGentle ? GENTLE_REQUEST_MS : SERVER_MS,
    epoch: () => Math.floor(sinceMs() / EPOCH_MS),
  };
  const random = new SeededRandom(seed);
  const counting = Array.from({ length: mix.hasIncrements ? clients : 0 }, () =>
    runCountingClient(histories.counters, workload, random.fork()),
  );
  const merging = Array.from({ length: mix.hasMerges ? clients : 0 }, (_none, at) =>
    new MergingClient(histories.merges, workload, random.fork(), world.nodes[at % world.nodes.length] as string).run(),
  );
  const working = Promise.all([
    startClients({ histories, workload, random: random.fork() }, clients),
    ...counting,
    ...merging,
    ...(hasBank(options) ? [runBank(histories.bank, workload, random.fork())] : []),
  ]);
  const endMs = seconds * 1_000;
  const nemesisRandom = random.fork();
  const isOver = () => sinceMs() >= endMs;
  const wait = (lowMs: number, highMs = lowMs) =>
    sleep(Math.max(0, Math.min(nemesisRandom.between(lowMs, highMs), endMs - sinceMs())));
  const ticker = setInterval(() => options.progress?.(histories.counts(), endMs - sinceMs()), PROGRESS_MS);
  try {
    while (!isOver()) await mix.round({ world, random: nemesisRandom, isOver, wait, releasedProgram: released });
    await world.heal();
    await sleep(AFTERWARDS_MS);
  } finally {
    areClientsDone = true;
    clearInterval(ticker);
    await working;
  }
  return histories;
}

/** Of ten clients, five use registers, two counters and sets, one plain registers, and two sessions. */
async function startClients({ histories, workload, random }: Run, count: number): Promise<void> {
  const registers = new RegisterOperations(histories.registers, workload, workload.access.strong);
  const plain = new RegisterOperations(histories.plainRegisters, workload, workload.access.eventual);
  const start = (at: number): Promise<void> => {
    const own = random.fork();
    switch (at % 10) {
      case 0:
      case 5:
        return runAccumulatingClient(histories, registers, registers.newActor(own), workload);
      case 1:
      case 6:
        return new SessionClient(histories.sessions, workload, own, `s${at}`).run();
      case 2:
        return runPlainRegisterClient(plain, plain.newActor(own), workload);
      default:
        return runRegisterClient(registers, registers.newActor(own), workload);
    }
  };
  await Promise.all(Array.from({ length: count }, (_, at) => start(at)));
}

function accessOf(isRehearsal: boolean): Access {
  return {
    ...NAMESPACES,
    level: isRehearsal ? 'quorum' : 'strong',
    hasConditions: !isRehearsal,
  };
}

async function openNamespaces(world: World, isRehearsal: boolean, localReads: Mix['localReads']): Promise<Access> {
  const access = accessOf(isRehearsal);
  const modes = { [access.strong]: isRehearsal ? 'eventual' : 'strong', [access.eventual]: 'eventual' };
  for (const [name, mode] of Object.entries(modes)) {
    const open = async () => {
      const { status, body } = await ask(`${world.url(world.nodes[0] as string)}/namespaces/${name}`, {
        method: 'PUT',
        body: { mode, ...(mode === 'strong' ? { localReads } : {}) },
      });
      if (status >= 500 && status !== 501) return false;
      if (status >= 300) throw new Error(`Cannot create the namespace ${name}: ${status} ${String(body?.code)}`);
      return true;
    };
    await eventually(open, { what: `namespace ${name}` });
    for (const node of world.nodes) {
      const isThere = async () => (await ask(`${world.url(node)}/namespaces/${name}`)).status === 200;
      await eventually(isThere, { what: `namespace ${name} at ${node}` });
    }
  }
  return access;
}

async function afterwards(world: World, histories: Histories, options: MixOptions): Promise<readonly Finding[]> {
  const died = world.unexpectedEnds().map((text): Finding => ({ check: 'recovery', key: '', text }));
  const access = accessOf(options.isRehearsal ?? false);
  return [...died, ...(await quietReads(world, access, histories, new SeededRandom(options.seed)))];
}

/** Saves the histories. If there are findings, also saves these and the logs of the nodes. */
async function keepAll(
  directory: string,
  { mix, seed, regions, seconds, shape = 'embedded' }: MixOptions,
  histories: Histories,
  found: readonly (readonly [string, readonly Finding[]])[],
  world: World,
): Promise<void> {
  const again = `node test/chaos/main.ts --shape ${shape} --mix ${mix.name} --seed ${seed} --regions ${regions} --seconds ${seconds}`;
  await histories.write(directory, [mix.description, `seed ${seed}; ${again}`]);
  const findings = found.flatMap(([, list]) => list);
  if (findings.length === 0) return;
  const text = findings.map(({ check, key, text: what }) => `[${check}] ${key}: ${what}`).join('\n\n');
  await writeFile(join(directory, 'findings.txt'), `${again}\n\n${text}\n`);
  for (const [node, log] of world.logs()) await writeFile(join(directory, `${node}.log`), log);
}
