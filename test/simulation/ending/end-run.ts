import { WriterLog } from '@meridian/server/node/backup/writer-log';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { untilLagEnds } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { checkAlarmsClear } from './alarms-clear.ts';
import { checkEverythingWorks } from './everything-works.ts';
import { checkNoFalseAlarm } from './false-alarms.ts';
import { checkNothingIsLeft } from './nothing-left.ts';

/**
 * With transactions, a node asks for a cut once in each interval of its backup, and the reply takes two round trips. In a shorter interval
 * these calls overlap, so their count never reaches zero, and a leak could not be told from that.
 */
const BACKUP_EVERY_MS = 2_000;

/**
 * The last step of each run on simulated nodes. It ends the faults that the run has left, waits until the cluster is quiet, and makes the
 * checks that apply to all runs. The clients of the run must have stopped, and virtual time must run.
 * @throws InvariantBroken
 */
export async function endRun(cluster: SimulatedCluster, random: SeededRandom): Promise<void> {
  await heal(cluster);
  await untilLagEnds(cluster, 'the lag to end before the last checks:');
  await checkQuietCluster(cluster, random);
}

/** For a run that has already ended its faults, and has waited for the lag to end. */
export async function checkQuietCluster(cluster: SimulatedCluster, random: SeededRandom): Promise<void> {
  await checkEverythingWorks(cluster, random);
  await checkNothingIsLeft(cluster);
  checkNoFalseAlarm(cluster);
  await checkAlarmsClear(cluster);
  if ((await WriterLog.read(cluster.backups)).conflicts().length > 0)
    throw new InvariantBroken(11, 'a backup reports a second writer, although no machine was cloned');
}

async function heal(cluster: SimulatedCluster): Promise<void> {
  cluster.network.heal();
  cluster.backups.beforeCall = undefined;
  // The running nodes have these very objects. A restart would clear what they have left over.
  for (const schedule of cluster.backupSchedules) Object.assign(schedule, { everyMs: BACKUP_EVERY_MS });
  for (const member of cluster.members) {
    member.disk.slowness = 1;
    if (!member.process) await cluster.start(member);
  }
}
