// Finds the tokens of a restore point that were revoked after it, so that a restore does not make them work again.

import type { AccessDefinition, StoredToken } from '@meridian/core/cluster/definitions/access-definition';
import { BackupTargetError } from '../../ports/backup-target.ts';
import type { Observer } from '../contract/dependencies.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import { type BackupContents, type BackupSource, readBackup } from '../read/read-backup.ts';

/**
 * Returns those of `tokens` that the newest restore point of their cluster lacks, or that a cluster restored from it has
 * revoked. Such a later cluster may never have been given the tokens, so their absence there proves nothing.
 * @throws RestoreRejected, BackupTargetError if a newest restore point cannot be read, unless the source allows that
 */
export async function findRevokedTokens(
  source: BackupSource,
  { clusterNumber, laterClusterNumbers }: Pick<BackupContents, 'clusterNumber' | 'laterClusterNumbers'>,
  tokens: readonly StoredToken[],
  observer: Observer,
): Promise<readonly StoredToken[]> {
  if (tokens.length === 0) return [];
  const readNewest = (from: BackupSource, isChecked: boolean) =>
    readNewestAccess(from, isChecked, observer).catch((error: unknown) => {
      if (source.allowsMissing && (error instanceof RestoreRejected || error instanceof BackupTargetError))
        return undefined;
      // No other `--at` would help, so the error must not start a search for one.
      throw error instanceof RestoreRejected ? new RestoreRejected(error.rejection) : error;
    });
  const newest = source.atMs === undefined ? undefined : await readNewest({ ...source, clusterNumber }, true);
  const revokedLater = new Set<string>();
  for (const number of laterClusterNumbers) {
    const access = await readNewest({ ...source, clusterNumber: number, withoutStores: undefined }, false);
    for (const id of access?.revoked ?? []) revokedLater.add(id);
  }
  return tokens.filter(({ id }) => revokedLater.has(id) || newest?.tokens.every((token) => token.id !== id));
}

async function readNewestAccess(
  source: BackupSource,
  isChecked: boolean,
  observer: Observer,
): Promise<AccessDefinition> {
  // The warnings would be about keys of a restore point that is not restored.
  const quiet: Observer = { ...observer, warn: async () => undefined };
  const { rows, checkRolesAndTokens } = await readBackup({ ...source, atMs: undefined }, () => false, quiet);
  try {
    if (isChecked) checkRolesAndTokens();
    return await rows.readRolesAndTokens();
  } finally {
    await rows.close();
  }
}
