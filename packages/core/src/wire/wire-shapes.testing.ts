import {
  absentResult,
  backupResult,
  callsOfVersion10,
  changeResult,
  consultResult,
  digestsResult,
  editedChangeResult,
  editedWriteResult,
  endLeaseResult,
  fencedRegisterResult,
  fetchResult,
  latestResult,
  leaseResult,
  listedResult,
  mergeResult,
  readResult,
  registerResult,
  removedResult,
  scanResult,
  sentTotals,
  statusResult,
  tombstonesResult,
  writeResult,
} from './calls.ts';
import { announcedVersions, sentEdit } from './extra-fields.ts';
import { message, messageWith, strictMessage } from './messages.ts';
import { BACKUPS_SINCE, EDITS_SINCE, EXTRA_FIELDS_SINCE, LEASES_SINCE, PROTOCOL_VERSION } from './protocol.ts';

/** The shapes of all messages and results as text. Nodes with the same version of the protocol must have the same shapes. */
export function wireShapes(version = PROTOCOL_VERSION): string {
  return [
    version < EXTRA_FIELDS_SINCE ? strictMessage : version < BACKUPS_SINCE ? messageWith(callsOfVersion10) : message,
    readResult,
    mergeResult,
    writeResult,
    scanResult,
    statusResult,
    fetchResult,
    registerResult,
    changeResult,
    consultResult,
    latestResult,
    ...(version < EXTRA_FIELDS_SINCE
      ? []
      : [announcedVersions, absentResult, digestsResult, tombstonesResult, removedResult]),
    ...(version < BACKUPS_SINCE ? [] : [backupResult, listedResult]),
    ...(version < EDITS_SINCE ? [] : [sentEdit, sentTotals, editedWriteResult, editedChangeResult]),
    ...(version < LEASES_SINCE ? [] : [fencedRegisterResult, leaseResult, endLeaseResult]),
  ]
    .map((shape) => shape.name)
    .join('\n');
}
