// Implements `meridian export`: writes the keys of a namespace as JSON lines.

import { realpathSync, renameSync, rmSync, statSync, type WriteStream } from 'node:fs';
import { open, unlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ListPage, Receipt } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { withRetries } from '../../bulk/retry-policy.ts';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies, Output } from '../dependencies.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';
import { withoutLag } from '../keys/lag-check.ts';
import { ensureNoKeyIsMissing } from '../keys/lost-keys.ts';
import { isOpen } from '../output/broken-outputs.ts';
import { print, printLine, printNotice } from '../output/print.ts';
import { exportedRow } from './exported-row.ts';
import { openForWriting } from './open-for-writing.ts';
import { NO_PROGRESS, startProgress } from './progress.ts';
import { ensureNodeInResidency } from './resident-export.ts';
import { parseKeepingRawValues } from './value-texts.ts';

interface ExportFlags extends ClientFlags {
  readonly prefix?: string;
}

interface ExportCounts {
  rows: number;
  conflicts: number;
}

/** Returns the page at this cursor, or the first page. */
type ReadPage = (cursor: string | undefined) => Promise<ListPage>;

const PAGE_SIZE = 500;
const LOSS_BY_LAG = 'the export would lack writes. Export again';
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
      const readPage = pageReader(client, receipts, flags, await ensureNodeInResidency(client, flags, dependencies));
      const written = await (isFile
        ? toFile(readPage, resolve(dependencies.workingDirectory, file), file, flags, dependencies)
        : writeRows(readPage, dependencies.stdout, flags, dependencies));
      ensureNoKeyIsMissing(receipts);
      return written;
    },
    // Keeps each value as its exact JSON text, instead of parsing it.
    parseKeepingRawValues,
  );
  // The reader closed the pipe before the end, so the summary would be wrong.
  if (!isFile && !isOpen(dependencies.stdout)) return;
  const tookMs = Math.round(performance.now() - startedMs);
  if (flags.json && isFile) {
    await printLine(dependencies.stdout, JSON.stringify({ ...exported, snapshot: false, tookMs }));
    return;
  }
  const perSecond = countText((exported.rows * 1_000) / Math.max(1, tookMs));
  const destinationText = isFile ? ` to ${file}` : '';
  const summary = `exported ${plural(exported.rows, 'row')}${destinationText} in ${durationText(tookMs)}, ${perSecond}/s. ${NO_SNAPSHOT}`;
  await printNotice(dependencies.stderr, summary, flags);
}

/** Unless the operator has chosen a consistency level, a page that may lack acknowledged writes ends the export. */
function pageReader(
  client: MeridianClient,
  receipts: readonly Receipt[],
  flags: ExportFlags,
  checkRegion: (region: string) => void,
): ReadPage {
  const range = { ...(flags.prefix === undefined ? {} : { prefix: flags.prefix }), pageSize: PAGE_SIZE, values: true };
  return (cursor) =>
    withoutLag(flags, LOSS_BY_LAG, async () => {
      const fetchPage = () => client.listPage(range, cursor);
      // Later pages are retried, so that a long export survives a node restart. The first page is not, so
      // that an unresponsive node is reported immediately.
      const page = await (cursor === undefined ? fetchPage() : withRetries(fetchPage, sleep));
      const receipt = receipts.at(-1);
      if (receipt) checkRegion(receipt.region);
      return { result: page, receipt };
    });
}

/**
 * Exports to a file. The file gets its final name only when it is complete and on disk, so that an interrupted export
 * is never mistaken for a complete one.
 */
async function toFile(
  readPage: ReadPage,
  path: string,
  givenPath: string,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<ExportCounts> {
  const existingFile = statSync(path, { throwIfNoEntry: false });
  if (existingFile?.isDirectory()) throw new SettingError(givenPath, 'expected a file, found a directory');
  // Write directly to a pipe or a device: a renamed file would replace it.
  if (existingFile && !existingFile.isFile())
    return writeTo(await openForWriting(path, givenPath), readPage, flags, dependencies);
  // Follow a symbolic link, so that the rename replaces the file and not the link.
  const target = existingFile ? realpathSync(path) : path;
  const partial = `${target}.partial`;
  // Remove any existing entry with this name: in a shared directory, it could be another user's symlink. If it cannot
  // be removed, the exclusive open below fails.
  await unlink(partial).catch(() => undefined);
  const stream = await openForWriting(partial, givenPath, 'wx');
  const cancelCleanupOnSignal = beforeSignalExit(dependencies.signals, () => rmSync(partial, { force: true }));
  try {
    const exported = await writeTo(stream, readPage, flags, dependencies);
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
  readPage: ReadPage,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<ExportCounts> {
  const exported = await writeRows(readPage, stream, flags, dependencies);
  // `finished` rejects if a write failed.
  stream.end();
  await finished(stream);
  return exported;
}

async function writeRows(
  readPage: ReadPage,
  output: Output,
  flags: ExportFlags,
  dependencies: Dependencies,
): Promise<ExportCounts> {
  const progress = output.isTTY ? NO_PROGRESS : startProgress(dependencies, 'export', undefined, flags);
  const exported: ExportCounts = { rows: 0, conflicts: 0 };
  let cursor: string | undefined;
  try {
    do {
      const page: ListPage = await readPage(cursor);
      const rows = page.items.map(exportedRow);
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
