import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Operator } from './operator.ts';

/** Longer than the age at which a backup counts as late. */
const SLOW_MS = 70_000;
const WORK_EVERY_MS = 5_000;
const CALL_MS_MAX = 4_000;
/** The stores of a cut read their last pages within this time. */
const CUT_MS = 1_500;

/**
 * Each call of the bucket takes seconds, while the application writes. A store may be down or retired meanwhile. Restore points have to keep
 * coming, and what the cluster says about them has to be true.
 */
export async function slowBucket(operator: Operator): Promise<void> {
  const { cluster, random, application, requests } = operator;
  const callMs = random.between(1_500, CALL_MS_MAX);
  operator.tell(`each call of the bucket takes up to ${Math.round(callMs)} ms`);
  cluster.backups.beforeCall = () => cluster.time.sleep(random.between(callMs / 2, callMs));
  // The other regions have no only replicas.
  const absent = random.chance(0.5) && random.pick(cluster.members.filter(({ region }) => region !== 'us-east'));
  if (absent) operator.stop([absent]);
  const isContinuous = cluster.backupSchedules.length > 0;
  for (let left = SLOW_MS; left > 0; left -= WORK_EVERY_MS) {
    await operator.run(application.work(0.1));
    await operator.wait(WORK_EVERY_MS);
    if (absent && left === SLOW_MS - 3 * WORK_EVERY_MS && random.chance(0.5)) {
      operator.tell(`retire ${absent.storeName}`);
      await operator.must(({ service }) => service.layout.retire(absent.storeName, requests.options('strong')));
    }
    if (left === SLOW_MS / 2) await checkReportedAge(operator);
    if (!isContinuous && left <= SLOW_MS / 2) break;
  }
  if (!isContinuous && (await operator.backUp()) > (absent ? 1 : 0))
    throw new InvariantBroken(11, 'a slow bucket gets no backup');
  if (!(await checkReportedAge(operator))) throw new InvariantBroken(11, 'a slow bucket gets no restore points');
}

/**
 * The reported age is never younger than the newest moment that restores without a flag, and a backup that is called good restores at its
 * latest moment. Returns whether it is called good.
 */
async function checkReportedAge(operator: Operator): Promise<boolean> {
  const { cluster, judge, requests } = operator;
  const { targets } = await operator.must(({ service }) => service.backups.status(requests.options('quorum')));
  const atMs = targets[0]?.restorableAtMs ?? 0;
  const healths = await operator.run(
    Promise.all(cluster.alive.map(({ process }) => process!.node.service.status.health())),
  );
  const isGood = !healths.some(({ problems }) => problems.some((problem) => problem.includes('backup')));
  operator.tell(`the backup is said to be ${operator.nowMs - atMs} ms old, and is called ${isGood ? 'good' : 'late'}`);
  if (atMs === 0) return false;
  judge.onWholeBackup(atMs);
  for (const { name: namespace } of operator.application.namespaces) {
    const isSure = !operator.judge.lacksSummaries;
    const wanted = { kind: 'namespace', namespace } as const;
    if (!(await judge.check(wanted, isSure && isGood))) await judge.check(wanted, isSure, atMs + CUT_MS);
  }
  return isGood;
}
