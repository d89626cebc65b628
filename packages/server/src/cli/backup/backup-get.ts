// Implements `meridian backup get`: prints one key's value at a restore point.

import type { Observer } from '../../restore/contract/dependencies.ts';
import { readOrSuggestAlternatives } from '../../restore/plan/alternatives.ts';
import { type BackupSource, readBackup } from '../../restore/read/read-backup.ts';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { print, printLine } from '../output/print.ts';
import { readableBytes } from '../output/readable-value.ts';
import { explainBackupErrors, warningObserver } from './backup-reports.ts';
import { type BackupReadFlags, openBackupSource } from './backup-target.ts';
import { inScratchDirectory } from './scratch-directory.ts';

type GetFlags = BackupReadFlags & { readonly namespace?: string };

export function get(target: string, wantedKey: string, flags: GetFlags, dependencies: Dependencies): Promise<void> {
  return inScratchDirectory(dependencies.signals, async (directory) => {
    const { namespace } = settingsFor(['namespace'], flags, dependencies);
    const source = await openBackupSource(target, directory, flags, dependencies);
    // If the restore point is unsafe to read, `readOrSuggestAlternatives` adds other restore points that work to the
    // error.
    const { rows: mergedRows, from: backupNamespace } = await readOrSuggestAlternatives(
      source,
      warningObserver(flags, dependencies),
      (candidateSource, observer) => readKey(candidateSource, namespace, wantedKey, observer),
    );
    try {
      for await (const { values } of mergedRows.keys(backupNamespace)) {
        if (flags.json) {
          const items = values.map(({ body, contentType, timeMs, expiresAtMs }) => ({
            body: Buffer.from(body ?? []).toString('base64'),
            contentType,
            timeMs,
            expiresAtMs,
          }));
          await printLine(dependencies.stdout, JSON.stringify({ key: wantedKey, values: items }));
          return;
        }
        const { stdout } = dependencies;
        const body = values[0]?.body ?? new Uint8Array();
        // Redirected output gets the exact bytes of the value, as with `meridian get`.
        await print(stdout, stdout.isTTY ? `${readableBytes(body, values[0]?.contentType ?? '')}\n` : body);
        return;
      }
      throw new CommandFailure(
        EXIT.notFound,
        `The backup has no value of ${wantedKey} in ${namespace} at that time. Check the key, or choose another restore point with --at.`,
      );
    } finally {
      await mergedRows.close();
    }
  }).catch(explainBackupErrors(target, flags));
}

/**
 * Reads one key from the backup, and checks that its namespace can be restored safely. Returns the rows, which the
 * caller must close, and the namespace as the backup has it (`from`).
 * @throws RestoreRejected
 */
async function readKey(source: BackupSource, namespace: string, wantedKey: string, observer: Observer) {
  const {
    rows,
    findNamespace,
    checkNamespace: checkRestorable,
  } = await readBackup({ ...source, isOneKey: true }, (name, key) => name === namespace && key === wantedKey, observer);
  try {
    const from = await findNamespace(namespace);
    await checkRestorable(from);
    return { rows, from };
  } catch (error) {
    await rows.close();
    throw error;
  }
}
