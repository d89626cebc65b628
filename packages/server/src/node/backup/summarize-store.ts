// If a key is missing from a store's backup, a restore must decide why: the key had not arrived yet, it was deleted and
// its tombstone *removed* (garbage-collected), or it was lost. So each complete backup ends with a *summary* of what
// the store had merged, what it had removed, and which data losses it knew of. This file builds the summary, and
// `segment-summary.ts` defines its fields.

import type { NamespaceId } from '@meridian/core/base/ids';
import { rollbackMarks } from '@meridian/core/cluster/definitions/loss';
import { descends, EMPTY_VECTOR, meet } from '@meridian/core/record/causality/version-vector';
import type { NodeContext } from '../store/context.ts';
import { readNamespaceFloor } from '../store/metadata/register-floors.ts';
import { type NamespaceRemovals, type StoreSummary, shortKeyHash } from './segment-summary.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'bootstrap' | 'catalog' | 'clock' | 'clusterClock' | 'hashes' | 'localStore' | 'losses' | 'store'
>;

/**
 * Call this before a backup reads its first page, and call the returned function after the last page.
 * A full backup and each of its increments get a summary. Only one that may be the first of them (`isFirst`) lists the
 * recently removed registers. A register that is removed later needs no entry: its tombstone is in the backup.
 */
export type Summarize = (isFirst: boolean) => () => StoreSummary;

/** Call this when the node starts: it captures the store's id and sequence at that time, which each summary reports. */
export function createSummarizer(context: Dependencies): Summarize {
  const { bootstrap, catalog, clock, clusterClock, appliedSequences, localStore, losses, store } = context;
  const [{ id, sequence }, startedMs, startedAtMs] = [store, clock.monotonicMs(), clock.wallMs()];
  return (isFirst) => {
    // The backup is guaranteed to contain only the writes that were merged before it started.
    const [claims, wasBootstrapped] = [appliedSequences.claimsIncludingOwn(), bootstrap.isBootstrapped()];
    return () => {
      const removed: Record<string, NamespaceRemovals> = {};
      for (const namespace of catalog.retainedNamespaces()) {
        // `seen` is the join of the version vectors of all removed records. A new disk starts with its peers' `seen`.
        // `upTo` is the highest sequence of a tombstone that this disk has removed itself, or 0.
        const { seen = EMPTY_VECTOR, upTo = 0 } = localStore.removalSummaryOf(namespace.id) ?? {};
        // An upper bound on the Paxos rounds of the removed registers, or 0 if none was removed.
        const { round } = readNamespaceFloor(store, namespace.id);
        if (seen.size === 0 && round === 0) continue;
        const latest = isFirst ? latestRemovals(context, namespace.id) : undefined;
        removed[namespace.id] = {
          // A restore takes a missing write as deleted if `seen` covers it. But a write beyond the claims may simply
          // not have arrived, so `meet` caps `seen` at the claims. `coversDeletes` says that the cap changed nothing.
          seen: [...meet(seen, claims)],
          coversDeletes: descends(claims, seen),
          round,
          isOwn: upTo > 0,
          latest,
        };
      }
      return {
        isBootstrapped: wasBootstrapped && bootstrap.isBootstrapped(),
        // A restore suspects a rollback of the disk if a backup from before the start has later writes than `sequence`.
        // A start time that is too late would cause a false alarm. So, in case the clock was adjusted, take the earlier
        // of the time noted at the start, and the current time minus the uptime.
        start: {
          id,
          sequence,
          atMs: Math.floor(Math.min(startedAtMs, clusterClock.wallMs() - (clock.monotonicMs() - startedMs))),
        },
        claims: Object.fromEntries(claims),
        removed,
        // A restore recovers the writes of these losses from older backups. The writes that a rollback undid must stay
        // undone, so omit each loss that has the same `mark` (time of detection) as a rollback.
        losses: losses.known
          .filter(({ mark }) => !rollbackMarks(losses.known).includes(mark))
          .map(({ stores, namespaces, mark }) => ({ stores, namespaces, mark })),
      };
    };
  };
}

/** Hashes of the keys of all removed registers whose Paxos round was above `aboveRound`. */
function latestRemovals({ hashes, localStore, store }: Dependencies, id: NamespaceId): NamespaceRemovals['latest'] {
  // If several nodes share the store, no list is made: this process does not know what the others have removed.
  const known = store.shared ? undefined : localStore.removedRegisters.listForNamespace(id);
  return known && { aboveRound: known.aboveRound, keys: known.keys.map((key) => shortKeyHash(hashes, key)) };
}
