import type { RecordKey } from '@meridian/core/base/ids';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import type { Warning } from '@meridian/server/restore/contract/dependencies';
import type { RestorePlan, WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { advisedBy, ask, checkNothingBetter, follow, type Planned } from './advised-operator.ts';
import { type Application, BANK } from './application.ts';
import { sourceOf, wallMsOf } from './simulated-restore.ts';
import type { KeyHistory, Write } from './write-history.ts';

/** The operator remembers the times of so many backups. */
const KNOWN_TIMES = 3;
/** Copies of release 0.6.0 that are closer together count as simultaneous (docs/operations/upgrading.md). */
const SIMULTANEOUS_MS = 1_000;

/** A restore may lack a write that the cluster has lost, if it says so. */
export function isExcused({ isLost }: Write, namespace: string, told: readonly Warning[]): boolean {
  return isLost && told.some((one) => one.kind === 'left-out' && one.namespace === namespace);
}

/** Records what the stores held when they were copied, and checks restores against that. It looks at disks, and never into the backup. */
export class RestoreJudge {
  readonly counts = { restores: 0, refusedRestores: 0 };
  /** The copies of release 0.6.0 do not say what their stores have removed or lost, so a restore may be unable to tell. */
  lacksSummaries = false;
  readonly #cluster: SimulatedCluster;
  readonly #application: Application;
  /** When each backup of all stores had ended. */
  readonly #backedUpMs: number[] = [];
  /** When a store that had a value for the key was last copied. */
  readonly #valueCopiedMs = new Map<RecordKey, number>();

  constructor(cluster: SimulatedCluster, application: Application) {
    this.#cluster = cluster;
    this.#application = application;
    const onRemoved = (key: RecordKey, tombstone?: { body: Uint8Array | null; timeMs: number } | null): void => {
      const write = tombstone?.body === null ? application.keys.get(key)?.deleteAt(tombstone.timeMs) : undefined;
      if (write) write.removedAtMs = Math.min(write.removedAtMs, wallMsOf(cluster));
    };
    cluster.watchers.push({
      onRemoved: (key, { siblings }) => onRemoved(key, siblings[0]),
      onRegisterRemoved: (_member, key, { committed }) => onRemoved(key, committed?.value),
    });
  }

  isReplica({ storeName }: Member, { namespace, key }: KeyHistory): boolean {
    const partition = partitionOf(xxh3Hashes.text, this.#cluster.keyIn(namespace, key), undefined);
    return this.#cluster
      .holdersByLayout(namespace.placement, partition)
      .every((holders) => holders.some((holder) => holder.storeName === storeName));
  }

  /** Call this when a store sends the end of a copy, and the result once the target has it. */
  onEnd({ store, copy: beganAtMs, upTo, atMs }: SegmentName): () => void {
    const member = this.#cluster.members.find(({ process }) => process?.store.id === store);
    if (!member?.process?.node.isBootstrapped) return () => undefined;
    const rows = new Map([...member.disk.durableRows()].map(([key, ...row]) => [key, row]));
    const copied: { copiedAtMs: number }[] = [];
    for (const [key, history] of this.#application.keys) {
      if (history.namespace === BANK || !this.isReplica(member, history)) continue;
      const [record, sequence = 0] = rows.get(key) ?? [];
      const held = record
        ? history.writeIn(record)
        : history.writes.findLast(({ removedAtMs, isLost }) => removedAtMs < atMs && !isLost);
      if (held?.value) this.#valueCopiedMs.set(key, atMs);
      const isAmbiguous =
        !record && this.lacksSummaries && beganAtMs <= (this.#valueCopiedMs.get(key) ?? 0) + SIMULTANEOUS_MS;
      if (held && sequence <= upTo && !isAmbiguous) copied.push(held);
      copied.push(...history.writes.flatMap(({ undone }) => (undone && undone.atMs < atMs ? undone : [])));
    }
    return () => {
      for (const one of copied) one.copiedAtMs = Math.min(one.copiedAtMs, atMs);
    };
  }

  /** `backup create` has succeeded for all stores. So the backup has whatever was acknowledged before it. */
  onWholeBackup(askedAtMs: number): void {
    const nowMs = wallMsOf(this.#cluster);
    this.#backedUpMs.push(nowMs);
    for (const write of this.#application.writes()) {
      if (write.acknowledgedAtMs < askedAtMs && !write.isLost) write.copiedAtMs = Math.min(write.copiedAtMs, nowMs);
      if (write.undone) write.undone.copiedAtMs = Math.min(write.undone.copiedAtMs, nowMs);
    }
  }

  /** Plans a restore as the command does, and checks each key. Returns the names of its namespaces, unless it is rejected. */
  async check(wanted: WantedRestore, mustSucceed: boolean, atMs?: number): Promise<readonly string[] | undefined> {
    const command = { source: sourceOf(this.#cluster, atMs), wanted };
    const response = await ask(command);
    this.counts[response.plan ? 'restores' : 'refusedRestores'] += 1;
    if (response.plan) {
      await this.#checkAndClose(response, atMs);
      return response.plan.namespaces.map(({ from }) => from.name);
    }
    if (mustSucceed) throw new InvariantBroken(11, `an ordinary restore is refused: ${response.error}`);
    await checkNothingBetter(response.error, command, this.#backedUpMs.slice(-KNOWN_TIMES));
    // Without the lost disks, a restore lacks writes that were copied. `recoveries.ts` judges that advice.
    for (const advised of advisedBy(response.error, command).filter(({ source }) => !source.withoutStores))
      await this.#checkAndClose(await follow(advised, response.error), advised.source.atMs);
    return undefined;
  }

  async #checkAndClose({ plan, warnings }: Planned, atMs = wallMsOf(this.#cluster)): Promise<void> {
    try {
      const accused = plan.rows.copies.find(
        ({ lacksValues, point }) => lacksValues && !this.#cluster.withLostRows.has(point.store),
      );
      if (accused) throw new InvariantBroken(26, `a restore wrongly says that ${accused.point.id} has lost rows`);
      await this.#checkKeys(plan, atMs, warnings);
    } finally {
      await plan.rows.close();
    }
  }

  async #checkKeys(
    { wanted, rows, namespaces, atMs: promisedMs }: RestorePlan,
    atMs: number,
    warnings: Planned['warnings'],
  ): Promise<void> {
    const shown = new Map<string, readonly string[]>();
    for (const { from } of namespaces)
      for await (const { key, values } of rows.keys(from))
        shown.set(
          `${from.name}/${key}`,
          values.map(({ body }) => Buffer.from(body ?? []).toString()),
        );
    const valuesOf = ({ namespace, key }: KeyHistory) => shown.get(`${namespace.name}/${key}`) ?? [];
    for (const history of this.#application.keys.values()) {
      const { namespace, key } = history;
      if ('namespace' in wanted && wanted.namespace !== namespace.name) continue;
      if ('prefix' in wanted && !key.startsWith(wanted.prefix)) continue;
      // Transactions are restored from a cut, and the plan says how old that may be.
      const isPromised = ({ acknowledgedAtMs, isLost }: Write): boolean =>
        namespace === BANK && !isLost && acknowledgedAtMs < promisedMs;
      const isDue = (write: Write): boolean =>
        (write.copiedAtMs <= atMs && !isExcused(write, namespace.name, rows.caveats)) || isPromised(write);
      history.check(valuesOf(history), atMs, rows.atMs, isDue);
      // The cluster itself may have half of a transaction after it has lost a majority, and the restore has to say so.
      const isLost = history.writes.some((write) => write.isLost && !write.undone);
      if (namespace !== BANK || 'prefix' in wanted || (isLost && warnings.includes('went-on'))) continue;
      if (valuesOf(history).join() !== valuesOf(this.#application.partnerOf(history)).join())
        throw new InvariantBroken(16, `a restore has half of the transaction on bank/${key}`);
    }
  }
}
