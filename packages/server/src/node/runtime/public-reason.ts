import { MeridianError } from '@meridian/core/base/errors';

const REASONS: Readonly<Record<string, string>> = {
  BackupTargetError: 'the backup target rejected the request or failed',
  CallFailed: 'another node did not respond',
  StoreFailedError: 'the store has failed',
  StoreFullError: 'the disk is full',
};

/** Returns a failure reason that is safe to show in the status. Messages of errors other than `MeridianError` may contain paths or data. */
export function publicReason(error: unknown): string {
  if (error instanceof MeridianError) return error.message;
  return (error instanceof Error && REASONS[error.name]) || "the node's log has the reason";
}
