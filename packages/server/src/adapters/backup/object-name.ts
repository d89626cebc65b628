import { BackupTargetError } from '../../ports/backup-target.ts';

/**
 * A valid name for a backup object. No path segment starts with a dot, because file systems and
 * Meridian use such names for files that are not objects.
 */
const OBJECT_NAME = /^[\w-][\w.-]*(?:\/[\w-][\w.-]*)*$/;

export const isObjectName = (name: string): boolean => OBJECT_NAME.test(name);

/** @throws BackupTargetError INVALID, including for names that would escape the target */
export function checkObjectName(name: string): void {
  if (!isObjectName(name))
    throw new BackupTargetError(
      'INVALID',
      `${JSON.stringify(name)} is not a valid name for a backup object. Use letters, digits, "_", "-" and ".", in parts that are separated by "/" and do not begin with ".".`,
    );
}
