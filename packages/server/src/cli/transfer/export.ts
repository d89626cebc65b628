// Implements `meridian export`: writes the keys of a namespace as JSON lines.

import { realpathSync, renameSync, rmSync, statSync, type WriteStream } from 'node:fs';
import { open, unlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ListedKey, ListPage } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { withRetries } from '../../bulk/retry-policy.ts';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies, Output } from '../dependencies.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';
import { ensureNoKeyIsMissing } from '../keys/lost-keys.ts';
import { isOpen } from '../output/broken-outputs.ts';
import { print, printLine, printNotice } from '../output/print.ts';
import { openForWriting } from './open-for-writing.ts';
import { NO_PROGRESS, startProgress } from './progress.ts';
import { parseKeepingRawValues } from './value-texts.ts';

interface ExportFlags extends ClientFlags {
  readonly prefix?: string;
}

interface ExportCounts {
  rows: number;
  conflicts: number;
}

const PAGE_SIZE = 500;
/** Staleness above this triggers a warning. A node that can reach all other replicas reports up to about 3 seconds. */
const STALENESS_MS_MAX = 5_000;
const STALE_NODE_WARNING =
  'The node is cut off from other regions or stores, or lags behind them, so the export may lack keys, writes and conflicts. Export again when "meridian status --check" passes.';
const CONFLICTS_WARNING =
  'had concurrent values, and all but one value per key were left out of the export. Resolve the conflicts and export again, or keep all values with "meridian backup create".';
const NO_SNAPSHOT =
  'An export is not a snapshot: it may include only some of the writes made while it ran. For a copy that keeps transactions atomic, use "meridian backup create".';

export async function exportRows(
  file: string | undefined,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const isFile = file !== undefined && file !== '-';
  const startedMs = performance.now();
  const exported = await withClient(
    { ...flags, receipt: true },
    dependencies,
    async (client, receipts) => {
      const written = await (isFile
        ? toFile(client, resolve(dependencies.workingDirectory, file), file, flags, dependencies)
        : writeRows(client, dependencies.stdout, flags, dependencies));
      ensureNoKeyIsMissing(receipts);
      if (receipts.some(({ stalenessMs }) => stalenessMs === null || stalenessMs > STALENESS_MS_MAX))
        await printNotice(dependencies.stderr, STALE_NODE_WARNING, flags);
      return written;
    },
    // Keeps each value as its exact JSON text, instead of parsing it.
    parseKeepingRawValues,
  );
  // The reader closed the pipe before the end, so the summary would be wrong.
  if (!isFile && !isOpen(dependencies.stdout)) return;
  const tookMs = Math.round(performance.now() - startedMs);
  if (exported.conflicts > 0)
    await printNotice(dependencies.stderr, `${plural(exported.conflicts, 'key')} ${CONFLICTS_WARNING}`, flags);
  if (flags.json && isFile) {
    await printLine(dependencies.stdout, JSON.stringify({ ...exported, snapshot: false, tookMs }));
    return;
  }
  const perSecond = countText((exported.rows * 1_000) / Math.max(1, tookMs));
  const destinationText = isFile ? ` to ${file}` : '';
  const summary = `exported ${plural(exported.rows, 'row')}${destinationText} in ${durationText(tookMs)}, ${perSecond}/s. ${NO_SNAPSHOT}`;
  await printNotice(dependencies.stderr, summary, flags);
}

/**
 * Exports to a file. The file gets its final name only when it is complete and on disk, so that an interrupted export
 * is never mistaken for a complete one.
 */
async function toFile(
  client: MeridianClient,
  path: string,
  givenPath: string,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<ExportCounts> {
  const existingFile = statSync(path, { throwIfNoEntry: false });
  if (existingFile?.isDirectory()) throw new SettingError(givenPath, 'expected a file, found a directory');
  // Write directly to a pipe or a device: a renamed file would replace it.
  if (existingFile && !existingFile.isFile())
    return writeTo(await openForWriting(path, givenPath), client, flags, dependencies);
  // Follow a symbolic link, so that the rename replaces the file and not the link.
  const target = existingFile ? realpathSync(path) : path;
  const partial = `${target}.partial`;
  // Remove any existing entry with this name: in a shared directory, it could be another user's symlink. If it cannot
  // be removed, the exclusive open below fails.
  await unlink(partial).catch(() => undefined);
  const stream = await openForWriting(partial, givenPath, 'wx');
  const cancelCleanupOnSignal = beforeSignalExit(dependencies.signals, () => rmSync(partial, { force: true }));
  try {
    const exported = await writeTo(stream, client, flags, dependencies);
    const handle = await open(partial, 'r+');
    // Keep the permissions of the file being replaced. Ignore a failure, because some file systems have none.
    if (existingFile) await handle.chmod(existingFile.mode & 0o777).catch(() => undefined);
    await handle.sync();
    await handle.close();
    renameSync(partial, target);
    return exported;
  } catch (error) {
    stream.destroy();
    rmSync(partial, { force: true });
    throw error;
  } finally {
    cancelCleanupOnSignal();
  }
}

async function writeTo(
  stream: WriteStream,
  client: MeridianClient,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<ExportCounts> {
  const exported = await writeRows(client, stream, flags, dependencies);
  // `finished` rejects if a write failed.
  stream.end();
  await finished(stream);
  return exported;
}

async function writeRows(
  client: MeridianClient,
  output: Output,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<ExportCounts> {
  const progress = output.isTTY ? NO_PROGRESS : startProgress(dependencies, 'export', undefined, flags);
  const exported: ExportCounts = { rows: 0, conflicts: 0 };
  const range = { ...(flags.prefix === undefined ? {} : { prefix: flags.prefix }), pageSize: PAGE_SIZE, values: true };
  let cursor: string | undefined;
  try {
    do {
      const fetchPage = () => client.listPage(range, cursor);
      // Later pages are retried, so that a long export survives a node restart. The first page is not, so
      // that an unresponsive node is reported immediately.
      const page: ListPage = await (cursor === undefined ? fetchPage() : withRetries(fetchPage, sleep));
      const rows = page.items.map(rowText);
      exported.rows += rows.length;
      exported.conflicts += page.items.filter((item) => item.conflict).length;
      if (rows.length > 0) await print(output, `${rows.join('\n')}\n`);
      progress.update(0, exported.rows);
      cursor = isOpen(output) ? page.cursor : undefined;
    } while (cursor !== undefined);
  } finally {
    progress.stop();
  }
  return exported;
}

/**
 * Formats a row for `import`, with the exact JSON text of the value. A value that never expires gets an explicit null
 * TTL, because it would otherwise get the default TTL of the namespace into which it is imported.
 */
function rowText({ key, value, encoding, contentType, expiresAt }: ListedKey): string {
  const rest = JSON.stringify({ encoding, contentType, ...(expiresAt ? { expiresAt } : { ttl: null }) });
  // JSON text can contain line breaks between its tokens, which would end the row.
  const text = (value as string).trim().replace(/[\r\n]/g, ' ');
  return `{"key":${JSON.stringify(key)},"value":${text},${rest.slice(1)}`;
}
