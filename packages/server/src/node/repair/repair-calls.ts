import type { REPAIR_CALLS } from '@meridian/core/protocol/calls/repair';
import type { Message } from '@meridian/core/protocol/messages';
import type { CallHandlers } from '../cluster/handlers.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import type { RequestOptions } from '../service/request.ts';
import { handleDigestsCall } from './digest-comparison.ts';
import type { Disputes } from './disputes.ts';
import type { DropPreviews } from './drop-preview.ts';
import type { MissingRows } from './missing-rows.ts';
import type { Refills } from './refills.ts';

/** Garbage collection handles `removed`. */
export type RepairHandlers = CallHandlers<Exclude<keyof typeof REPAIR_CALLS, 'removed'>>;

interface Collaborators {
  readonly absentRecords: AbsentRecords;
  readonly disputes: Disputes;
  readonly dropPreviews: DropPreviews;
  readonly missingRows: MissingRows;
  readonly refills: Refills;
}

/** Handles the peers' calls that compare stores, and those about lost and restored rows. */
export function createRepairHandlers(
  context: Parameters<typeof handleDigestsCall>[0],
  { absentRecords, disputes, dropPreviews, missingRows, refills }: Collaborators,
): RepairHandlers {
  const { store } = context;
  return {
    digests: (call, from) => handleDigestsCall(context, from, call),
    absent: (call) => absentRecords.onCall(call),
    reportLacked: ({ keys }, from, request) => missingRows.onCall(from, keys, optionsOf(request)).then(noResult),
    startRefill: (_call, _from, request) => refills.startHere(optionsOf(request)).then(noResult),
    keepOldRows: (_call, _from, request) => refills.keepRowsHere(optionsOf(request)).then(noResult),
    dropOldRows: (_call, _from, request) => refills.dropRestoredHere(optionsOf(request)).then(noResult),
    clearAccusation: ({ accused }, _from, request) => disputes.clearHere(accused, optionsOf(request)).then(noResult),
    ensureVoting: async () => {
      refills.ensureVoting();
      // This fails if a shared store's database is down, even before the node's status shows that.
      await store.shared?.refresh();
      return {};
    },
    accusations: async () => {
      // Another node of a shared store may have just recorded one.
      await store.shared?.refresh();
      return { accusations: await disputes.ownAccusations() };
    },
    previewDrop: async ({ from }, _from, request) => {
      await store.shared?.refresh();
      return { preview: await dropPreviews.previewHere(from, optionsOf(request)) };
    },
  };
}

function optionsOf({ requestId, timeoutMs }: Message<'request'>): RequestOptions {
  return { requestId, timeoutMs, level: 'eventual' };
}

function noResult(): object {
  return {};
}
