// Finds out how much of a corrupt store can be salvaged, by verifying all of its SSTables. A *span* is a range of keys.

import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { type Manifest, readManifest } from '../manifest.ts';
import {
  ALL_KEYS,
  isFileLostError,
  readIndex,
  readTableSpan,
  type TableSpan,
  tableFileName,
} from '../sstable/table-file.ts';
import { type CorruptFile, CorruptStoreError, findTableCorruption } from './corrupt-file.ts';
import type { ReadableTable } from './intact-entries.ts';

/** The result of verifying all SSTables of a corrupt store: which tables are readable, and which keys are affected. */
export interface CorruptionSurvey {
  readonly tables: readonly ReadableTable[];
  /** The names of all corrupt or missing files, including those that were known before the survey. */
  readonly corruptNames: readonly string[];
  /** The key ranges in which entries may be missing, or older than the last one written. */
  readonly lostSpans: readonly TableSpan[];
  /** Keys whose entries may be wrong despite valid checksums, because a compaction has copied them from corrupt blocks. */
  readonly untrustedSpans: readonly TableSpan[];
  /** Whether the manifest could be used. If not, all SSTables in the directory are read, including any that LevelDB no longer used. */
  readonly hasTrustedManifest: boolean;
}

/**
 * Verifies all SSTables without changing them. `knownCorruptFiles` lists corruption that was found earlier,
 * including in files that have since been deleted. A corrupt file's `blocks` are the key ranges of its corrupt blocks.
 * They are known only for an SSTable whose index block is intact.
 */
export async function surveyCorruption(
  path: string,
  knownCorruptFiles: readonly CorruptFile[],
): Promise<CorruptionSurvey> {
  const names = new Set(knownCorruptFiles.map(({ name }) => name));
  const manifest = await readManifest(path).catch((error: unknown) => {
    if (!(error instanceof CorruptStoreError)) throw error;
    for (const { name } of error.files) names.add(name);
    return undefined;
  });
  const numbersOnDisk = (await readdir(path)).filter(isTable).map((name) => Number.parseInt(name, 10));
  // If the manifest names a missing SSTable, the manifest may have lost the record of the compaction that replaced it.
  const hasTrustedManifest =
    manifest !== undefined && [...manifest.tables.keys()].every((number) => numbersOnDisk.includes(number));
  const numbers = new Set([...(manifest?.tables.keys() ?? []), ...(hasTrustedManifest ? [] : numbersOnDisk)]);
  const tables: ReadableTable[] = [];
  const lostSpans: TableSpan[] = [];
  for (const number of numbers) {
    const { table, damaged: corrupt } = await surveyTable(path, number, manifest);
    if (table) tables.push(table);
    if (!corrupt) continue;
    names.add(corrupt.name);
    lostSpans.push(...corruptSpansOf(corrupt, manifest));
  }
  // A corrupt table that is no longer live may have been compacted, which copies its corruption into other tables.
  const isCompacted = ({ name }: CorruptFile) => !hasTrustedManifest || !numbers.has(Number.parseInt(name, 10));
  const compactedFiles = knownCorruptFiles.filter((file) => isTable(file.name) && isCompacted(file));
  lostSpans.push(...compactedFiles.flatMap((file) => corruptSpansOf(file, manifest)));
  const untrustedSpans = compactedFiles.flatMap((file) => (file.blocks ? corruptSpansOf(file, manifest) : []));
  return { tables, corruptNames: [...names], lostSpans, untrustedSpans, hasTrustedManifest };
}

function isTable(name: string): boolean {
  return /^\d+\.ldb$/.test(name);
}

async function surveyTable(
  directory: string,
  number: number,
  manifest: Manifest | undefined,
): Promise<{ readonly table?: ReadableTable; readonly damaged: CorruptFile | undefined }> {
  const name = tableFileName(number);
  const path = join(directory, name);
  const file = await open(path).catch((error: unknown) => (isFileLostError(error) ? undefined : Promise.reject(error)));
  if (!file) return { damaged: { name } };
  try {
    const bytes = manifest?.tables.get(number) ?? (await file.stat()).size;
    const index = await readIndex(file, bytes);
    if (!index) return { damaged: { name } };
    const corrupt = await findTableCorruption(name, file, bytes);
    return {
      table: { path, bytes, span: await readTableSpan(file, index), corruptSpans: corrupt?.blocks ?? [] },
      damaged: corrupt,
    };
  } finally {
    await file.close();
  }
}

/** Returns the key ranges that an SSTable's corrupt blocks may have held, or the table's whole range if the blocks are unknown. */
function corruptSpansOf({ name, blocks }: CorruptFile, manifest: Manifest | undefined): readonly TableSpan[] {
  const tableSpan = manifest?.spans.get(Number.parseInt(name, 10)) ?? ALL_KEYS;
  // An SSTable's index gives no lower bound for its first block, whose `first` is therefore ''.
  return blocks?.map(({ first, last }) => ({ first: first === '' ? tableSpan.first : first, last })) ?? [tableSpan];
}
