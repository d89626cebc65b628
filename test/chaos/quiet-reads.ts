import { setTimeout as sleep } from 'node:timers/promises';
import type { Finding } from '../histories/finding.ts';
import { operationsOf } from '../histories/operation.ts';
import { type Completion, type Invocation, Recorder } from '../histories/recorder.ts';
import { checkConverged } from '../histories/sessions.ts';
import type { SeededRandom } from '../simulation/ports/seeded-random.ts';
import { COUNTER, readAccumulated, SET } from './accumulating-client.ts';
import { readBooks } from './bank.ts';
import { readCounter } from './counting-client.ts';
import type { Histories } from './histories.ts';
import { readMerged } from './merging-client.ts';
import { type Actor, RegisterOperations } from './register-operations.ts';
import { SERVER_MS, send } from './request.ts';
import { idsOf } from './session-client.ts';
import { type Access, keyUrl, type Workload } from './workload.ts';
import type { World } from './world.ts';

/** How long after the last fault every request must succeed again. */
const RECOVERY_MS_MAX = 60_000;
const CONVERGENCE_MS_MAX = 60_000;
const RETRY_MS = 200;
const PROBES = 3;

/**
 * The last part of every history, after all faults have ended. Every node must serve reads and writes again within a
 * limited time (invariant 11). Every key is read once more at each node, and these reads are checked as part of the
 * histories.
 */
export async function quietReads(
  world: World,
  access: Access,
  histories: Histories,
  random: SeededRandom,
): Promise<readonly Finding[]> {
  const workload: Workload = {
    world,
    access,
    isOver: () => false,
    pace: () => Promise.resolve(),
    epoch: () => 0,
    requestMs: SERVER_MS,
  };
  const registers = new RegisterOperations(histories.registers, workload, access.strong);
  const plain = new RegisterOperations(histories.plainRegisters, workload, access.eventual);
  const actor = registers.newActor(random);
  const plainActor = plain.newActor(random);
  const findings: Finding[] = [];
  const deadlineMs = performance.now() + RECOVERY_MS_MAX;
  const retryUntilServed = async (what: string, attempt: () => Promise<boolean>): Promise<void> => {
    while (!(await attempt())) {
      if (performance.now() > deadlineMs) {
        findings.push({
          check: 'recovery',
          key: what,
          text: `still failed ${RECOVERY_MS_MAX} ms after the last fault`,
        });
        return;
      }
      await sleep(RETRY_MS);
    }
  };
  for (const node of world.nodes) {
    for (let probe = 0; probe < PROBES; probe++)
      await retryUntilServed(`write in ${node}`, () => isWritten(workload, node, `probe-${node}`));
    for (const [operations, who, key] of [
      ...keysOf(histories.registers).map((key): Reading => [registers, actor, key]),
      ...keysOf(histories.plainRegisters).map((key): Reading => [plain, plainActor, key]),
    ]) {
      await retryUntilServed(`${key} in ${node}`, async () => (await operations.read(who, key, node)) !== undefined);
    }
    for (const namespace of [access.strong, access.eventual])
      await retryUntilServed(`a counter in ${node}`, () => readCounter(histories.counters, workload, namespace, node));
    if (histories.bank.events.length > 0)
      await retryUntilServed(`the bank in ${node}`, () => readBooks(histories.bank, workload, node));
    await readAccumulated(histories.counters, histories.counters.newProcess(), registers, actor, COUNTER, node);
    await readAccumulated(histories.sets, histories.sets.newProcess(), registers, actor, SET, node);
  }
  await readConverged(workload, histories);
  await readMergedKeys(workload, histories);
  return findings;
}

type Reading = readonly [RegisterOperations, Actor, string];

/** Not part of the histories, because only its success matters. */
async function isWritten(workload: Workload, node: string, key: string): Promise<boolean> {
  const { strong, level } = workload.access;
  const url = keyUrl(workload, node, strong, key, level);
  return (await send({ method: 'PUT', url, body: { value: 1 } })).type === 'ok';
}

function keysOf({ events }: Recorder): readonly string[] {
  return [...new Set(events.map(({ key }) => key))];
}

/**
 * Reads the keys of the session clients at all nodes until they agree and nothing is missing, or until the time is
 * over. Records the last reads.
 */
async function readConverged(workload: Workload, histories: Histories): Promise<void> {
  const keys = keysOf(histories.sessions);
  const sessions = histories.sessionOperations;
  const deadlineMs = performance.now() + CONVERGENCE_MS_MAX;
  for (;;) {
    const reads = await Promise.all(
      keys.flatMap((key) => workload.world.nodes.map((at) => readIds(workload, key, at))),
    );
    const attempt = new Recorder(() => 0);
    const recorders = [attempt, ...(performance.now() > deadlineMs ? [histories.quiet] : [])];
    record(recorders, reads);
    if (recorders.length > 1) return;
    if (reads.every(({ ids }) => ids) && checkConverged(sessions, operationsOf(attempt.events)).length === 0) {
      record([histories.quiet], reads);
      return;
    }
    await sleep(RETRY_MS);
  }
}

/** Like `readConverged`, for the keys that were changed in place. It also waits until the counts of rate limiters have ended. */
async function readMergedKeys(workload: Workload, histories: Histories): Promise<void> {
  const places = keysOf(histories.merges).flatMap((key) => workload.world.nodes.map((at) => ({ key, at })));
  const deadlineMs = performance.now() + CONVERGENCE_MS_MAX;
  for (;;) {
    const reads: (readonly [Invocation, Completion])[] = [];
    for (const { key, at } of places) {
      const value = await readMerged(workload, at, key);
      reads.push([{ f: 'read', key, at }, value ? { type: 'ok', value } : { type: 'fail', error: 'NOT_SERVED' }]);
    }
    const recordIn = (recorder: Recorder): Recorder => {
      for (const [read, outcome] of reads) recorder.invoke(recorder.newProcess(), read)(outcome);
      return recorder;
    };
    if (performance.now() > deadlineMs || histories.checkMerges(recordIn(new Recorder(() => 0))).length === 0) {
      recordIn(histories.merged);
      return;
    }
    await sleep(RETRY_MS);
  }
}

interface QuietRead {
  readonly key: string;
  readonly at: string;
  /** `undefined` if the read failed. */
  readonly ids: readonly string[] | undefined;
}

async function readIds(workload: Workload, key: string, at: string): Promise<QuietRead> {
  const result = await send({ method: 'GET', url: keyUrl(workload, at, workload.access.eventual, key, 'eventual') });
  if (result.type === 'ok') return { key, at, ids: idsOf(result.body) };
  return { key, at, ids: result.error === 'KEY_NOT_FOUND' ? [] : undefined };
}

function record(recorders: readonly Recorder[], reads: readonly QuietRead[]): void {
  for (const recorder of recorders) {
    const process = recorder.newProcess();
    for (const { key, at, ids } of reads) {
      const complete = recorder.invoke(process, { f: 'read', key, at });
      complete(ids ? { type: 'ok', value: ids } : { type: 'fail', error: 'NOT_SERVED' });
    }
  }
}
