// The kind `operators`. The real `backup restore` code plans each restore. It may reject one only if several stores have missed a backup
// since the last change of a disk or the layout, and must then suggest a command if the time of a recent backup would work. These runs have
// no wrong clocks, shared stores or concurrent writes of a key: the kinds `backups` and `backup-months` cover those.

import { decodeSegmentRows, SegmentWriter } from '@meridian/server/node/backup/segment';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Outcome } from '../kinds.ts';
import { playSilentChanges } from './nothing-in-silence.ts';
import { Operator } from './operator.ts';
import { ALL_EVENTS, EVERYDAY_EVENTS, lostRows, olderDisks } from './operator-events.ts';
import { isExcused } from './restore-judge.ts';
import { restoreAt } from './simulated-restore.ts';
import { slowBucket } from './slow-bucket.ts';
import type { Write } from './write-history.ts';

const EVENTS = 3;
const EARLIER_MOMENTS = 3;

/**
 * Plays a random history of an operator, and judges restores by one law: a restore that succeeds gives each key the newest state that any
 * replica had copied by the requested time. Even seeds have a continuous backup, and every fifth has the segments of release 0.6.0.
 * Every seventh then plays `nothing-in-silence.ts` on a cluster of its own, and in another seventh a store loses rows.
 */
export async function runSeed(seed: number): Promise<Outcome> {
  const outcome = await outcomeOf(play, seed);
  if (outcome.failure || seed % 7 !== 6) return outcome;
  return { ...outcome, failure: (await outcomeOf(playSilentChanges, seed)).failure };
}

async function outcomeOf(history: typeof play, seed: number): Promise<Outcome> {
  const operator = new Operator(seed);
  const failure = await history(operator, seed).then(
    () => undefined,
    (error: unknown) => ({
      message: String(error instanceof InvariantBroken ? error.message : (error as Error).stack),
      story: operator.story,
    }),
  );
  return { failure, counts: operator.judge.counts };
}

async function play(operator: Operator, seed: number): Promise<void> {
  const isEarlierRelease = seed % 5 === 0;
  const { cluster, random, application, requests } = operator;
  if (isEarlierRelease) {
    cluster.backups.encode = async (segment) => withOnlyRows(segment);
    operator.judge.lacksSummaries = true;
  }
  await operator.heal();
  for (const { name, ...settings } of application.namespaces.slice(1))
    await operator.must(({ service }) => service.namespaces.put(name, settings, requests.options('quorum')));
  await operator.work(0.8);
  if (random.chance(0.9)) await operator.backUp();
  for (let left = EVENTS; left > 0; left--) {
    await operator.work();
    // Older disks do most harm between two manual backups, which few seeds would draw.
    const isOlderFirst = left === EVENTS && seed % 8 === 1 && !isEarlierRelease;
    const event = isOlderFirst ? olderDisks : random.pick(isEarlierRelease ? EVERYDAY_EVENTS : ALL_EVENTS);
    operator.tell(event.name);
    await event(operator);
    if (random.chance(0.3)) await operator.backUpAndCheck();
  }
  if (seed % 7 === 2 && !isEarlierRelease) await lostRows(operator);
  await operator.settle();
  if ((await operator.backUp(0)) > 0) throw new InvariantBroken(11, 'a healthy cluster cannot be backed up');
  await operator.check(true);
  for (let left = EARLIER_MOMENTS; left > 0; left--) await operator.check(false, random.pick(operator.moments));
  await operator.judge.check({ kind: 'all' }, false, Math.min(...operator.moments) - 1);
  await (seed % 8 >= 6 ? slowBucket(operator) : restoreAndRead(operator));
  await operator.end();
}

/** Carries a restore out, and judges what clients then read. */
async function restoreAndRead(operator: Operator): Promise<void> {
  const { cluster, random, application, requests, judge } = operator;
  const { name } = random.pick(application.namespaces);
  if (!(await judge.check({ kind: 'namespace', namespace: name }, false))) return;
  const beganAtMs = operator.nowMs;
  const { warnings } = await restoreAt(cluster.members[0]!, cluster, requests, { kind: 'namespace', namespace: name });
  await operator.wait(1_000);
  for (const history of application.keys.values()) {
    if (history.namespace.name !== name) continue;
    const { values } = await operator.must(async ({ service }) =>
      service.keyValues.get(name, history.key, requests.options('quorum')),
    );
    const shown = values.map(({ body }) => Buffer.from(body).toString());
    const isDue = (write: Write): boolean => write.copiedAtMs <= beganAtMs && !isExcused(write, name, warnings);
    history.check(shown, operator.nowMs, beganAtMs, isDue);
  }
}

/** Up to release 0.6.0, a segment had no summary of its store. */
function withOnlyRows(segment: Uint8Array): Uint8Array {
  const writer = new SegmentWriter();
  for (const row of decodeSegmentRows(segment)) writer.add(row);
  return writer.finish();
}
