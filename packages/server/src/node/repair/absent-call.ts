import { flag } from '@meridian/core/base/shape';
import type { AbsentCall } from '@meridian/core/protocol/calls';
import { EXTRA, readExtraField } from '@meridian/core/protocol/extra-fields';
import { recordKey, storeId } from '@meridian/core/protocol/message-fields';
import { REQUEST_FIELD } from '@meridian/core/protocol/messages';
import type { CallHandler } from '../cluster/handlers.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import type { Disputes } from './disputes.ts';
import type { DropPreviews } from './drop-preview.ts';
import type { MissingRows } from './missing-rows.ts';
import type { Refills } from './refills.ts';

interface Collaborators {
  readonly absentRecords: AbsentRecords;
  readonly disputes: Disputes;
  readonly dropPreviews: DropPreviews;
  readonly missingRows: MissingRows;
  readonly refills: Refills;
}

/** ABSENT asks which of some keys this store lacks. Its extra fields carry further requests, which `EXTRA` describes. */
export function createAbsentHandler(collaborators: Collaborators): CallHandler<AbsentCall> {
  const { absentRecords, disputes, dropPreviews, missingRows, refills } = collaborators;
  return async (call, from, request) => {
    const [, keys] = call;
    const [requestId, timeoutMs] = [request[REQUEST_FIELD.requestId], request[REQUEST_FIELD.timeoutMs]];
    const options = { requestId, timeoutMs, level: 'eventual' } as const;
    const refill = readExtraField(request, EXTRA.refill, flag);
    if (refill === true) await refills.startHere(options);
    if (refill === false) refills.ensureVoting();
    const keepsOldRows = readExtraField(request, EXTRA.keepsOldRows, flag);
    if (keepsOldRows === true) await refills.keepRowsHere(options);
    if (keepsOldRows === false) await refills.dropRestoredHere(options);
    const accused = readExtraField(request, EXTRA.clearsAccusation, storeId);
    if (accused !== undefined) await disputes.clearHere(accused, options);
    if (readExtraField(request, EXTRA.senderLacks, flag)) await missingRows.onCall(from, keys, options);
    const result = await absentRecords.onCall(call);
    if (readExtraField(request, EXTRA.wantsAccusations, flag)) return [...result, await disputes.ownAccusations()];
    const previewFrom = readExtraField(request, EXTRA.previewsDropFrom, recordKey);
    return previewFrom === undefined ? result : [...result, await dropPreviews.previewHere(previewFrom, options)];
  };
}
