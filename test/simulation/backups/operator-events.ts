import { type NodeName, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import { segmentPrefixFor } from '@meridian/core/protocol/backup-names';
import { corruptionSidecarName } from '@meridian/server/node/backup/copy-sidecars';
import { listBackup } from '@meridian/server/node/backup/listing';
import { MissedDeletes } from '@meridian/server/node/store/losses/missed-deletes';
import { pruneBackup } from '@meridian/server/restore/manage/prune-backup';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { type Member, ownDisk } from '../cluster/member.ts';
import { until, untilChanged } from '../cluster/waits.ts';
import type { Operator } from './operator.ts';
import { SILENT } from './simulated-restore.ts';
import type { KeyHistory } from './write-history.ts';

/* What happens to a cluster beside its backups. Each event begins and ends with all nodes running. */

export type OperatorEvent = (operator: Operator) => Promise<void>;

const SEGMENTS_OF_ATTEMPT = 3;
/** A store has at most about twenty segments. */
const ATTEMPTS_MAX = 14;

/** One or two nodes are stopped or cut off during a backup. */
async function absentNodes(operator: Operator): Promise<void> {
  const { cluster, random } = operator;
  const absent = random.shuffled(cluster.members).slice(0, random.chance(0.8) ? 1 : 2);
  if (random.chance(0.7)) operator.stop(absent);
  else
    for (const { name } of absent) {
      operator.tell(`cut off ${name}`);
      for (const other of cluster.members) {
        cluster.network.cut(name, other.name);
        cluster.network.cut(other.name, name);
      }
    }
  if (random.chance(0.5)) await operator.work(0.2);
  await operator.backUpAndCheck();
  await operator.heal();
}

async function failingBucket(operator: Operator): Promise<void> {
  const { random, cluster } = operator;
  const failing = cluster.members.filter(() => random.chance(0.6)).map(({ storeName }) => storeName);
  operator.bucketFails = ({ store }) => failing.includes(storeNameOf(store)) && random.chance(0.5);
  await operator.work();
  await operator.backUp();
  await operator.check();
  operator.bucketFails = () => false;
}

/** The copy of one store is interrupted again and again, by the bucket or by a crash. It has to end all the same. */
async function interruptedCopies(operator: Operator): Promise<void> {
  const { random, cluster } = operator;
  const [member, crashes] = [random.pick(cluster.members), random.chance(0.3)];
  // Tombstones that are removed between two attempts may cost a copy its progress.
  await operator.wait(5_000);
  let [left, hasEnded] = [0, false];
  operator.bucketFails = ({ store, isEnd }) => {
    if (storeNameOf(store) !== member.storeName) return false;
    hasEnded ||= isEnd;
    if (hasEnded || left-- > 0) return false;
    if (crashes) cluster.crash(member);
    return true;
  };
  for (let attempts = 0; !hasEnded; attempts++) {
    if (attempts === ATTEMPTS_MAX) throw new InvariantBroken(11, `the interrupted copy of ${member.name} never ends`);
    left = SEGMENTS_OF_ATTEMPT;
    await operator.backUp(0);
    if (attempts === 0) await operator.check();
    await operator.heal();
  }
  operator.bucketFails = () => false;
}

/** The stores start with empty disks. The keys that `isLost` names may have lost writes. */
async function loseDisks(
  operator: Operator,
  lost: readonly Member[],
  isLost: (history: KeyHistory) => boolean,
): Promise<void> {
  const { cluster, random, application, requests } = operator;
  operator.stop(lost);
  for (const member of lost) cluster.replaceDisk(member);
  operator.isRoutine = false;
  for (const write of application.writes(isLost)) write.isLost = true;
  const histories = [...application.keys.values()].filter(isLost);
  for (const history of histories) history.session = undefined;
  await operator.start();
  if (random.chance(0.5)) {
    await operator.wait(random.between(0, 500));
    await operator.backUp(0);
    await operator.check();
  }
  await operator.heal();
  await operator.wait(1_500);
  await operator.must(async (node) => {
    if (node.metrics().openLosses > 0) await node.service.layout.acceptLoss(requests.options('strong'));
  });
  // Right after the loss of a single disk, its keys must come back without any doubt.
  if (lost.length === 1 && random.chance(0.5)) await operator.check((await operator.backUp(0)) === 0);
}

const isOnlyAt =
  ({ judge }: Operator, member: Member) =>
  (history: KeyHistory): boolean =>
    history.namespace.placement !== 'all' && judge.isReplica(member, history);

async function lostDisk(operator: Operator): Promise<void> {
  const member = operator.random.pick(operator.cluster.members);
  await operator.settle();
  await loseDisks(operator, [member], isOnlyAt(operator, member));
}

/** All disks but one are lost, and that one has missed the last writes. */
async function lostMajority(operator: Operator): Promise<void> {
  const { cluster, random } = operator;
  const survivor = random.pick(cluster.members);
  await operator.settle();
  operator.stop([survivor]);
  await operator.work(0.2);
  await operator.backUp(0);
  await loseDisks(
    operator,
    cluster.members.filter((member) => member !== survivor),
    () => true,
  );
}

/** The disks of one store, or of all, are rolled back to snapshots. */
export async function olderDisks(operator: Operator): Promise<void> {
  const { cluster, random, application, requests } = operator;
  const [one, areAll] = [random.pick(cluster.members), random.chance(0.7)];
  await operator.settle();
  const disks = new Map((areAll ? cluster.members : [one]).map((member) => [member, ownDisk(member).copy()]));
  const kept = new Set(application.writes());
  await operator.work();
  await operator.backUp();
  await operator.settle();
  operator.stop([...disks.keys()]);
  for (const [member, disk] of disks) cluster.replaceDisk(member, disk);
  operator.isRoutine = false;
  for (const write of application.writes(areAll ? undefined : isOnlyAt(operator, one))) {
    if (kept.has(write)) continue;
    [write.isLost, write.givenUpAtMs] = [true, operator.nowMs];
    write.undone = { atMs: operator.nowMs, copiedAtMs: Number.POSITIVE_INFINITY };
  }
  for (const history of application.keys.values()) history.session = undefined;
  const hadOnlyReplica = !areAll && [...application.keys.values()].some(isOnlyAt(operator, one));
  // Requests for the strong keys of an only replica are rejected until the loss is accepted, so their proposals cannot settle before that.
  await (hadOnlyReplica ? operator.heal() : operator.settle());
  await operator.wait(1_500);
  if (areAll || hadOnlyReplica)
    await operator.must(({ service }) => service.layout.acceptLoss(requests.options('strong')));
  if (hadOnlyReplica) await operator.settle();
  if (cluster.members.some(({ process }) => process?.node.metrics().openLosses))
    throw new InvariantBroken(11, 'a loss is reported although the older disks have caught up');
  // The sequences of the stores pass those that the backup has.
  for (let rounds = random.below(4); rounds > 0; rounds--) await operator.run(application.work(0.4));
  await (random.chance(0.3) ? absentNodes(operator) : operator.backUpAndCheck());
}

/**
 * A store silently loses the rows of the replicated namespace `default`, and writes a full copy.
 * Restores are judged before the loss is detected, after that, and after the refill.
 */
export async function lostRows(operator: Operator): Promise<void> {
  const { cluster, random, requests } = operator;
  const member = random.pick(cluster.members);
  await operator.settle();
  await operator.backUp(0);
  await operator.wait(5_000);
  // Stores that bootstrapped together compare within 15 s. Until then they take each other's missing rows for deleted.
  if (cluster.members.some(({ process }) => process && new MissedDeletes(process.store).witnesses().length > 0))
    await operator.wait(20_000);
  const { id } = member.process!.store;
  operator.stop([member]);
  cluster.withLostRows.add(member.storeName);
  member.disk.loseRows((key) => key.startsWith('default.') && random.chance(0.8));
  for (const segment of (await listBackup(cluster.backups, segmentPrefixFor(id))).segments)
    cluster.backups.objects.set(corruptionSidecarName(segment), Buffer.from(''));
  await operator.settle();
  await operator.backUpAndCheck(0);
  const undetectedAtMs = operator.nowMs;
  await operator.must(({ service }) =>
    service.storeComparison.compareRegions(undefined, undefined, requests.options('quorum')),
  );
  await operator.backUpAndCheck(0);
  await operator.must(({ service }) => service.refills.start(member.storeName, requests.options('quorum')));
  await operator.backUp(0);
  await operator.check();
  await operator.settle();
  await operator.work();
  await operator.backUpAndCheck();
  await operator.check(true, undetectedAtMs);
}

function layoutChange(operator: Operator): Promise<void> {
  return withLayoutChange(operator, async () => {
    await operator.backUp();
    await operator.check();
  });
}

/** A store joins a region, and another one may leave it. `meanwhile` starts within six seconds of that change's start. */
export async function withLayoutChange(operator: Operator, meanwhile: () => Promise<void>): Promise<void> {
  const { cluster, random, requests } = operator;
  await operator.settle();
  const region = random.pick(cluster.layout.regions);
  const name = `${region.name}-${requests.next()}`;
  const leaving = region.stores.length > 1 || random.chance(0.5) ? random.pick(region.stores).name : undefined;
  const node = { name: name as NodeName, region: region.name, store: name as StoreName, http: '-', peer: '-' };
  const stores = [
    ...region.stores.filter((one) => one.name !== leaving),
    { name: node.store, region: region.name, capacity: 1 },
  ];
  const nodes = [...region.nodes.filter(({ store }) => store !== leaving), node];
  const wanted = cluster.layout.regions.map((one) => (one === region ? { ...region, stores, nodes } : one));
  const after = { ...cluster.layout, regions: withStoreHistory(cluster.layout.regions, wanted) };
  const epochBefore = cluster.members[0]?.process?.node.layoutProgress.epoch ?? 0;
  operator.tell(`${name} joins, and ${leaving ?? 'no store'} leaves`);
  cluster.beginChange(after);
  const { version } = await operator.must(({ service }) => service.layout.agreed(requests.options('strong')));
  await operator.must((asked) => asked.applyLayout(after.regions, version, requests.options('strong')));
  cluster.addMember(node, after);
  await operator.start();
  await operator.wait(random.between(0, 6_000));
  await meanwhile();
  const hasEnded = ({ process, storeName }: Member): boolean => {
    const { phase, epoch = 0, unfinishedStores = [] } = process?.node.layoutProgress ?? {};
    return storeName === leaving || (phase === 'stable' && epoch > epochBefore + 1 && unfinishedStores.length === 0);
  };
  await operator.run(untilChanged(cluster, () => cluster.members.every(hasEnded)));
  for (const member of cluster.members.filter(({ storeName }) => storeName === leaving)) cluster.remove(member);
  cluster.endChange(after);
  for (const member of cluster.members) Object.assign(member, { file: after });
  operator.isRoutine = false;
}

async function pruning(operator: Operator): Promise<void> {
  const fromMs = operator.random.pick([...operator.moments, operator.nowMs]);
  await pruneBackup(operator.cluster.backups, fromMs, async () => {}, SILENT);
  operator.moments = operator.moments.filter((atMs) => atMs >= fromMs);
  // A moment shortly before `fromMs` may still restore, and it lacks the pruned copies of lost disks too.
  for (const write of operator.application.writes())
    if (write.isLost && write.askedAtMs < fromMs) write.givenUpAtMs = Number.NEGATIVE_INFINITY;
  await operator.check(false, fromMs);
}

/** `meridian erase` removes tombstones at once. */
async function erasure(operator: Operator): Promise<void> {
  const { cluster, application } = operator;
  await operator.run(application.work(0.3));
  const erasures = cluster.members.flatMap(({ process }) => process?.node.service.erasure ?? []);
  for (const step of ['remove', 'erase'] as const) {
    await operator.run(Promise.all(erasures.map((one) => one.begin(step))));
    await operator.run(
      until(cluster.time, 'the erasure', 120_000, () => erasures.every((one) => one.status().phase === 'ended')),
    );
  }
}

/** A store whose copy is older must not bring a dropped namespace back. */
async function droppedNamespace(operator: Operator): Promise<void> {
  const { cluster, random, requests, judge } = operator;
  const name = `dropped-${requests.next()}`;
  await operator.must(({ service }) => service.namespaces.put(name, {}, requests.options('strong')));
  await operator.backUp();
  await operator.must(({ service }) => service.drops.drop(name, requests.options('strong')));
  operator.stop([random.pick(cluster.members)]);
  const isCopied = (await operator.backUp()) === 1;
  if ((await judge.check({ kind: 'all' }, false))?.includes(name) && isCopied)
    throw new InvariantBroken(6, `a restore brings back the namespace ${name}`);
  await operator.heal();
}

/** The events after which the backups of earlier releases are right too. */
export const EVERYDAY_EVENTS: readonly OperatorEvent[] = [
  absentNodes,
  absentNodes,
  absentNodes,
  failingBucket,
  interruptedCopies,
  layoutChange,
  lostDisk,
  pruning,
  erasure,
  droppedNamespace,
];

export const ALL_EVENTS: readonly OperatorEvent[] = [...EVERYDAY_EVENTS, lostMajority, olderDisks, olderDisks];
