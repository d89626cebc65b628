import type { NamespaceId, RecordKey } from '@meridian/core/base/ids';
import { decodeBallots, decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { withoutCollectedByPeer } from '@meridian/core/replication/gc';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { type NamespaceRemovals, shortKeyHash } from '../../node/backup/segment-summary.ts';
import { beganAfter } from './earlier-releases.ts';
import type { MergedRows } from './merged-rows.ts';
import { intersectsEveryMajority, type ReplicaCopies } from './replica-map.ts';
import { type CopyHolding, deletedRowKey } from './row-table.ts';
import type { StoreCopy } from './store-copy.ts';

/*
 * Keeps a restore from resurrecting deleted keys. Say store A's backup (its *copy*) from Monday has key K, and B's copy
 * from Friday has nothing for K. There are three explanations:
 * 1. K was deleted, and B has removed the tombstone. The restore must drop K.
 * 2. K never reached B. The restore must keep K.
 * 3. B's disk has lost the row. The restore must keep K.
 *
 * To tell 1 from 2, each copy has a *summary*, which describes the tombstones that its store has removed. If K's
 * tombstone may be among them, B is a *witness* of a delete. Copies from releases up to 0.6.0 have no summary, but may
 * have a substitute that is derived from their rows (`inferredSummary`).
 * Case 3 looks like case 1. So a witness is not believed if the cluster has reported that its store lost rows
 * (`mayLackRows`), or if the backup proves that there was no delete.
 * See "Keys missing from a later copy" in docs/internals/storage.md.
 */

/** What the copies show about one key. */
interface Evidence {
  readonly id: NamespaceId;
  readonly key: RecordKey;
  /** The copies of the key's replicas, each with the key's replication factor. */
  readonly replicas: ReplicaCopies;
  /** What each copy has for the key, if anything: a row backed up at `atMs`, only a Paxos promise, or a corrupt row. */
  readonly holdings: ReadonlyMap<StoreCopy, CopyHolding | undefined>;
  /**
   * The last time at which a replica is known to have had a row for the key. A tombstone is removed only once all
   * replicas have it, so only a copy from after this time can be a witness.
   */
  readonly heldAtMs: number;
  /** Whether the merged row has a value that is neither deleted nor expired. */
  readonly isLive: () => boolean;
}

interface Verdict {
  /** What remains of the row. `undefined` if all of it was deleted. */
  readonly left: Uint8Array | undefined;
  /** Whether `left` may have been deleted too, and the backup cannot tell. */
  readonly isInDoubt: boolean;
  /** A copy that lacks the row although the key was not deleted, so that its store must have lost the row. */
  readonly lostBy?: StoreCopy | undefined;
}

/**
 * Removes deleted data from `rows`. A key that may or may not have been deleted is kept, and reported with the risk
 * `older-copy`.
 */
export async function dropDeletedData(rows: MergedRows): Promise<void> {
  const { copies, table } = rows;
  if (copies.length < 2) return;
  for (const { id } of await rows.namespaces()) {
    if (!copies.some(({ summary, inferredSummary }) => inferredSummary ?? summary?.removed[id])) continue;
    const map = await rows.replicaMap(id);
    for await (const page of table.pages(id)) {
      const keys = page.map(([key]) => key);
      const found = await Promise.all(copies.map((_copy, number) => table.holdings(number, keys)));
      const changedRows = new Map<string, Uint8Array | undefined>();
      for (const [at, [key, row]] of page.entries()) {
        const holdings = new Map(copies.map((copy, number) => [copy, found[number]?.[at]]));
        const replicas = map.replicasOf(key);
        const evidence = {
          id,
          key,
          replicas,
          holdings,
          heldAtMs: lastHeldAtMs(replicas, holdings),
          isLive: () => rows.hasValue(row),
        };
        const {
          left: remainingRow,
          isInDoubt,
          lostBy,
        } = isRegisterBytes(row) ? judgeRegister(row, evidence) : judgeRecord(row, evidence);
        if (lostBy) lostBy.lacksValues = true;
        if (remainingRow !== row) changedRows.set(key, remainingRow);
        // The rows of lost disks are merged in later, and must not resurrect the key.
        if (!remainingRow && !isRegisterBytes(row)) changedRows.set(deletedRowKey(key), row);
        if (remainingRow && isInDoubt)
          rows.flagRisk(
            'older-copy',
            key,
            copies.filter((copy) => holdings.get(copy)),
            remainingRow,
          );
      }
      await table.replace(changedRows);
    }
  }
}

function lastHeldAtMs(replicas: ReplicaCopies, holdings: Evidence['holdings']): number {
  let heldAtMs = 0;
  for (const copy of replicas.keys()) {
    const holding = holdings.get(copy);
    // An intact copy proves that its store still had the row when the copy ended (`copy.point.atMs`). A copy that is
    // corrupt or has lost rows may lack a later tombstone, so it proves only the time of the row's own backup.
    if (holding && 'atMs' in holding && copy.isBootstrapped)
      heldAtMs = Math.max(heldAtMs, copy.corruptUpTo > 0 || copy.mayLackRows ? holding.atMs : copy.point.atMs);
  }
  return heldAtMs;
}

/**
 * The candidates for witnesses: the complete copies that lack the key, and ended after `heldAtMs`. A copy that has no
 * summary, or may have lost rows, must even have begun clearly after that time (`beganAfter`).
 * For a strong key, `round` is the Paxos round of the merged value. A copy with only a promise above `round` counts as
 * lacking the key, because a read leaves such a promise where a register was removed. A lower or equal promise may have
 * been given for the value itself, which then never arrived.
 */
function findCopiesLackingKey({ replicas, holdings, heldAtMs }: Evidence, round = 0): readonly StoreCopy[] {
  return [...replicas.keys()].filter((copy) => {
    const holding = holdings.get(copy);
    if (!copy.isComplete || (holding && !('promised' in holding && holding.promised > round))) return false;
    return copy.summary && !copy.mayLackRows ? copy.point.atMs > heldAtMs : beganAfter(copy, heldAtMs);
  });
}

/**
 * Whether a key's absence from this copy is evidence of a delete. Without a summary, a copy does not say whether its
 * disk had finished its bootstrap. So the disk must not be newer (`inferredSummary.sinceMs`) than `heldAtMs`.
 */
const isTrusted = ({ summary, inferredSummary, mayLackRows }: StoreCopy, { heldAtMs }: Evidence): boolean =>
  !mayLackRows && (summary !== undefined || (inferredSummary !== undefined && inferredSummary.sinceMs <= heldAtMs));

/**
 * Decides which writes of an eventual key were deleted. Say witness B has removed records with A's writes up to 90, so
 * it had merged all of A's writes up to 90. If the key has A's write 70, B once had that write, and it was deleted. If
 * the key has A's write 95, that write may not have reached B, and is kept.
 */
function judgeRecord(row: Uint8Array, evidence: Evidence): Verdict {
  const copiesWithoutKey = findCopiesLackingKey(evidence);
  if (copiesWithoutKey.length === 0) return { left: row, isInDoubt: false };
  // A version vector of the writes in the records that a store has removed. Without a summary, the best estimate is all
  // the writes that the store has received.
  const removedWritesOf = ({ summary, inferredSummary }: StoreCopy): VersionVector =>
    inferredSummary?.reached ?? new Map(summary?.removed[evidence.id]?.seen);
  const trustedWitnesses = copiesWithoutKey.filter((copy) => isTrusted(copy, evidence));
  const record = decodeRecord(row);
  // The record without the witnesses' removed writes: `record` itself if nothing is dropped, `undefined` if all is.
  const remainder = withoutCollectedByPeer(record, trustedWitnesses.map(removedWritesOf).reduce(join, EMPTY_VECTOR));
  // A sole witness B can be disproved. If replica A had merged every delete whose tombstone B has removed, and still
  // has a live value, none of those deletes was of this key: B has lost the row. `coversDeletes` says that B's summary
  // includes all of them. Two witnesses prevail over A, because a rolled-back A can claim deletes that it never saw.
  const [soleWitness] = trustedWitnesses.length === 1 && remainder !== record ? trustedWitnesses : [];
  if (
    soleWitness?.summary?.removed[evidence.id]?.coversDeletes &&
    hasUpToDateReplica(removedWritesOf(soleWitness), evidence) &&
    evidence.isLive()
  )
    return { left: row, isInDoubt: false, lostBy: remainder ? undefined : soleWitness };
  const mayHaveDeleted = (copy: StoreCopy): boolean =>
    remainder !== undefined &&
    encodedSizeOf(withoutCollectedByPeer(remainder, removedWritesOf(copy))) < encodedSizeOf(remainder) &&
    !hasUpToDateReplica(removedWritesOf(copy), evidence);
  return {
    left: remainder === record ? row : remainder && encodeRecord(remainder),
    isInDoubt: copiesWithoutKey.some((copy) => !copy.summary || (copy.mayLackRows && mayHaveDeleted(copy))),
  };
}

const encodedSizeOf = (record: VersionedRecord | undefined): number => (record ? encodeRecord(record).length : 0);

/**
 * Whether some replica has the row, and had already merged all these deletes. Had any of them deleted this key, that
 * replica's row would show it.
 */
function hasUpToDateReplica(deletes: VersionVector, { replicas, holdings }: Evidence): boolean {
  return [...replicas.keys()].some(
    (copy) =>
      copy.isComplete &&
      !copy.mayLackRows &&
      'atMs' in (holdings.get(copy) ?? {}) &&
      [...deletes].every(([origin, sequence]) => (copy.summary?.claims[origin] ?? 0) >= sequence),
  );
}

/**
 * Decides whether a strong key was deleted. A chosen value is on a majority of the replicas, so a minority may simply
 * have missed it. A delete is proved only if every majority includes a witness.
 */
function judgeRegister(row: Uint8Array, evidence: Evidence): Verdict {
  const { id, key, replicas, heldAtMs } = evidence;
  const round = decodeBallots(row).accepted?.round ?? 0;
  // `removed[id].round` is an upper bound on the rounds of the registers that a store has removed. If the value's round
  // is higher, the store cannot have removed it.
  const witnesses = findCopiesLackingKey(evidence, round).filter(
    ({ summary }) => !summary || round <= (summary.removed[id]?.round ?? 0),
  );
  const trustedWitnesses = witnesses.filter((copy) => isTrusted(copy, evidence));
  // Whether a delete of the key could have left no tombstone in this copy. A copy retains the tombstones that its store
  // removed after `firstSummary`, so only an earlier removal leaves no trace.
  const mayLackTombstone = ({ firstSummary }: StoreCopy): boolean =>
    !firstSummary || (firstSummary.atMs > heldAtMs && mayHaveRemoved(firstSummary.removed[id], key, round));
  // With two replicas, one witness is in every majority. But it is *refuted* if a delete would have left a tombstone in
  // its copy: its store has then lost the row. A layout change voids this argument, because a store that gains keys
  // never receives their earlier tombstones.
  const isRefuted = (copy: StoreCopy): boolean =>
    replicas.get(copy) === 2 && !mayLackTombstone(copy) && !copy.spansLayoutChange && evidence.isLive();
  if (
    intersectsEveryMajority(trustedWitnesses, replicas) &&
    !(trustedWitnesses.length === 1 && trustedWitnesses.every(isRefuted))
  ) {
    // The key was deleted, so drop the row, unless it is a tombstone without a pending transaction write (`intent`).
    // The rows of lost disks are merged in later, and the tombstone keeps them from resurrecting the key.
    const value = decodeRegister(row).accepted?.value;
    return { left: value?.body === null && !value.markers?.intent ? row : undefined, isInDoubt: false };
  }
  return { left: row, isInDoubt: witnesses.some(mayLackTombstone) };
}

/** Whether a store may have removed a tombstone of `key` that replaced the value of this Paxos round. */
function mayHaveRemoved(removals: NamespaceRemovals | undefined, key: RecordKey, round: number): boolean {
  if (!removals || round > removals.round) return false;
  // `latest.keys` has the hash of every removed key whose Paxos round was above `latest.aboveRound`.
  const { latest } = removals;
  return !latest || round <= latest.aboveRound || latest.keys.includes(shortKeyHash(xxh3Hashes, key));
}
