// Builds the summary that ends each complete backup of a store (see `segment-summary.ts`). It records which writes the
// store had merged, which tombstones it had removed, and which losses of data it knew of. From these, a restore
// determines whether a key that is missing from the backup was deleted, was lost, or had not arrived.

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
 * Call this before a backup reads its first page, and call the returned function after the last page. A full backup and
 * the incremental backups that follow it each write a summary. Only the first summary (`isFirst`) lists the recently
 * removed registers. A register that is removed later needs no entry, because the backup has copied its tombstone.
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
        // `seen` is a version vector of the writes in the removed records, which may be inherited from peers. `upTo` is
        // the highest sequence of a tombstone that this disk has removed itself, or 0.
        const { seen = EMPTY_VECTOR, upTo = 0 } = localStore.removalSummaryOf(namespace.id) ?? {};
        // An upper bound on the Paxos rounds of the removed registers, or 0 if none was removed.
        const { round } = readNamespaceFloor(store, namespace.id);
        if (seen.size === 0 && round === 0) continue;
        const latest = isFirst ? latestRemovals(context, namespace.id) : undefined;
        removed[namespace.id] = {
          // `meet` takes the minimum per store, which caps `seen` at the claims. `descends` says whether the claims
          // already covered all of `seen`, so that the cap changed nothing.
          seen: [...meet(seen, claims)],
          coversDeletes: descends(claims, seen),
          round,
          isOwn: upTo > 0,
          latest,
        };
      }
      return {
        isBootstrapped: wasBootstrapped && bootstrap.isBootstrapped(),
        // The node's start time is known in two ways: from the wall clock at the start, and as the current time minus
        // the uptime. They differ if the clock was adjusted since. The earlier one is safe.
        start: {
          id,
          sequence,
          atMs: Math.floor(Math.min(startedAtMs, clusterClock.wallMs() - (clock.monotonicMs() - startedMs))),
        },
        claims: Object.fromEntries(claims),
        removed,
        // Omit the losses that were rollbacks, recognized by their `mark`. The writes that they undid must stay undone.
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
