import { KEEP_DELETED_SECONDS_DEFAULT } from '@meridian/core/cluster/placement/namespace';
import { Backups } from '../backup/backups.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import { ClaimReports } from '../gc/claim-reports.ts';
import { Erasure } from '../gc/erasure.ts';
import { ExpiryPromises } from '../gc/expiry-promises.ts';
import { GarbageCollector } from '../gc/garbage-collector.ts';
import { KeptRows } from '../gc/kept-rows.ts';
import { RegisterGc } from '../gc/register-gc.ts';
import { learnRemovals } from '../gc/removed-elsewhere.ts';
import { RemovedKeys } from '../gc/removed-keys.ts';
import { TombstoneQuestions } from '../gc/tombstone-questions.ts';
import { Purge } from '../namespaces/purge.ts';
import { BackgroundScan } from '../repair/background-scan.ts';
import { ClaimsOfLostStores } from '../repair/claims-of-lost-stores.ts';
import { compareInBootstrap, StoreComparison } from '../repair/compare-stores.ts';
import { DamagedRecords } from '../repair/damaged-records.ts';
import { DamagedStore } from '../repair/damaged-store.ts';
import { PendingComparisons } from '../repair/pending-comparisons.ts';
import { RegularComparisons } from '../repair/regular-comparisons.ts';
import { COMPARE_EVERY_MS, REMOVE_EVERY_MS, TOMBSTONES_KEPT_MS } from '../runtime/limits.ts';
import type { RemoveAbsent } from '../store/bootstrap/bootstrap.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import type { LayoutParts } from './layout.ts';
import type { NodeOptions } from './node-options.ts';
import type { Streams } from './streams.ts';

/** Builds the parts for background maintenance: anti-entropy repair, scrubbing, backups, and the removal of deleted and expired records. */
export function connectUpkeep(
  context: NodeContext,
  options: NodeOptions,
  { brake, linkOwner }: Streams,
  { proposer: registers, chosenFlags, knownStores, traceSweep }: Strong,
  absentRecords: AbsentRecords,
  { namespaces, leftoverBytes }: LayoutParts,
) {
  const { clock, peers, catalog } = context;
  const { compareEveryMs = COMPARE_EVERY_MS, removeEveryMs = REMOVE_EVERY_MS } = options;
  const { tombstonesKeptMs: keptMs = TOMBSTONES_KEPT_MS } = options;
  const storeComparison = new StoreComparison(context, namespaces, absentRecords);
  const expiryPromises = new ExpiryPromises(context);
  const removeAbsent: RemoveAbsent = async (heldData, mayLack) => {
    // An empty disk may have copied deleted values from a store that was retired.
    const mayHaveCopiedDeleted = [...peers.all()].some(({ storeName }) => catalog.layout.wasRetired(storeName));
    if (heldData || mayHaveCopiedDeleted) await compareInBootstrap(context, storeComparison);
    await learnRemovals(context, mayLack);
    await expiryPromises.takeOver();
  };
  const lostClaims = new ClaimsOfLostStores(context);
  const regular = new RegularComparisons(context, linkOwner, compareEveryMs);
  const pendingComparisons = new PendingComparisons(context, storeComparison, lostClaims, regular);
  const damaged = new DamagedRecords(context);
  const backgroundScan = new BackgroundScan(context);
  const claimReports = new ClaimReports(context, {
    comparedAt: lostClaims.comparedAt,
    pendingStores: () => pendingComparisons.pendingStores(),
  });
  const removedKeys = new RemovedKeys(clock);
  const questions = new TombstoneQuestions(context, knownStores);
  const registerGc = new RegisterGc(context, { brake, registers, chosenFlags, questions, removedKeys, keptMs });
  const backups = new Backups(context, linkOwner, options);
  const keptRows = new KeptRows(context, options.keepDeletedMs ?? KEEP_DELETED_SECONDS_DEFAULT * 1_000);
  const removal = new GarbageCollector(context, {
    brake,
    reports: claimReports,
    promises: expiryPromises,
    removedKeys,
    keptRows,
    registerGc,
    linkOwner,
    mayRemoveUpTo: backups.copiedUpTo,
    everyMs: removeEveryMs,
  });
  const purge = new Purge(context);
  return {
    removeAbsent,
    damagedRecords: damaged,
    backups,
    storeComparison,
    pendingComparisons,
    backgroundScan,
    damagedStore: new DamagedStore(context, options.onStoreDamaged),
    claimReports,
    expiryPromises,
    removedKeys,
    tombstoneQuestions: questions,
    removal,
    erasure: new Erasure(context, { keptRows, removal, traceSweep, chosenFlags, purge, leftoverBytes }),
    purge,
  };
}

export type UpkeepParts = ReturnType<typeof connectUpkeep>;
