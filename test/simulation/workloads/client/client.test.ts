import { optionsOf, TestCluster, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { describe, expect, it } from 'vitest';
import { Trace } from '../../cluster/trace.ts';
import { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run } from '../../runner/parts.ts';
import { runSeed } from '../../runner/run.ts';
import { ClientWorkload } from './workload.ts';

const BRIEF_MS = 2_000;

const globals = () => [
  ...[setTimeout, clearTimeout, setInterval, clearInterval, setImmediate],
  // oxlint-disable-next-line typescript/unbound-method -- They are only compared.
  ...[performance.now, Date.now, Math.random, crypto.getRandomValues, console.warn],
];

/** A run of the workload with one restart, in a fraction of the time that the runner takes. */
async function runBriefly(seed: number) {
  const cluster = new TestCluster(THREE_REGIONS);
  const { time, simulated } = cluster;
  const [trace, errors] = [new Trace(0), [] as unknown[]];
  let [isOver, isDone] = [false, false];
  const fail = (error: unknown): void => void errors.push(error);
  const run: Partial<Run> = { cluster: simulated, trace, fail, has: () => false, isOver: () => isOver };
  const workload = new ClientWorkload(run as Run, new SeededRandom(seed));
  const script = async (): Promise<void> => {
    await cluster.startAll();
    for (const { name, mode } of workload.namespaces)
      await cluster.node('us-1').service.namespaces.put(name, { mode }, optionsOf({ level: 'quorum' }));
    await workload.work();
    await time.sleep(BRIEF_MS / 2);
    cluster.crash('eu-1');
    await cluster.start('eu-1');
    await time.sleep(BRIEF_MS / 2);
    isOver = true;
    await workload.verify();
    isDone = true;
  };
  simulated.onBrokenInvariant = fail;
  await workload.surround(() => {
    script().catch(fail);
    return time.run(() => isDone || errors.length > 0);
  });
  return { failure: errors[0], hash: trace.hash, events: time.eventsFired, counts: workload.counts() };
}

async function expectReplay(run: typeof runBriefly): Promise<void> {
  const before = globals();
  const [first, other, again] = [await run(1), await run(2), await run(1)];
  expect([first.failure, other.failure]).toEqual([undefined, undefined]);
  expect(first.counts.acknowledged).toBeGreaterThan(20);
  expect(again).toEqual(first);
  expect(other.hash).not.toBe(first.hash);
  expect(globals()).toEqual(before);
}

describe('runs with the real client pass, replay exactly after another seed, and restore the globals', () => {
  it('brief ones', () => expectReplay(runBriefly));

  it.each(['client+usual-faults', 'client-availability'])('those of the kind %s', { tags: 'ci' }, (kind) =>
    expectReplay((seed) => runSeed(seed, kind.split('+'))),
  );
});
