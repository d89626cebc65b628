// The first phase of `meridian import`: reads and checks all files. It writes nothing to the cluster.

import { plural } from '@meridian/client/reports/figures';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printNotice } from '../output/print.ts';
import { positionText } from './failures.ts';
import { type FormatFlags, readRows } from './formats/read-rows.ts';
import { startProgress, type TransferProgress } from './progress.ts';
import { makeRereadable, type OpenInput } from './rereadable-input.ts';
import type { InputPosition } from './row.ts';
import type { ImportSource } from './source.ts';
import type { StagedRows } from './staged-rows.ts';

interface StageFlags extends FormatFlags {
  readonly json?: boolean;
}

/** A file may have millions of distinct column names, and so of warnings. */
const NOTICES_MAX = 10;

/**
 * Adds the rows of all sources to `staged`, including those that are invalid.
 * @throws CommandFailure or SettingError if a file cannot be read as a whole, or `staged` rejects a repeated key
 */
export async function stageInput(
  sources: readonly ImportSource[],
  staged: StagedRows,
  flags: StageFlags,
  dependencies: Dependencies,
): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const startReceiving = () => startProgress(dependencies, 'received', undefined, flags, 'bytes');
  const inputs: OpenInput[] = [];
  for (const source of sources) inputs.push(cleanup.use(await makeRereadable(source, startReceiving)));
  const totalBytes = inputs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const progress = startProgress(dependencies, 'checked', totalBytes, flags);
  cleanup.defer(() => progress.stop());
  const printed = new Set<string>();
  const notify = async (notice: string): Promise<void> => {
    if (printed.has(notice) || printed.size >= NOTICES_MAX) return;
    printed.add(notice);
    await progress.whileHidden(() => printNotice(dependencies.stderr, notice, flags));
  };
  await stageRows(inputs, staged, flags, progress, notify);
}

async function stageRows(
  inputs: readonly OpenInput[],
  staged: StagedRows,
  flags: StageFlags,
  progress: TransferProgress,
  notify: (notice: string) => Promise<void>,
): Promise<void> {
  let [bytesBefore, rowCount, invalidCount] = [0, 0, 0];
  let hasTtlAttribute: boolean | undefined;
  for (const { name, read, sizeBytes } of inputs) {
    const readWithProgress = () => counted(read(), (bytes) => progress.update(bytesBefore + bytes, rowCount));
    for await (const readRow of readRows({ name, read: readWithProgress }, flags, notify)) {
      const row = inputs.length > 1 ? { ...readRow, file: name } : readRow;
      const earlier = staged.add(row);
      if ('problem' in row) {
        invalidCount++;
        continue;
      }
      if (earlier) throw repeatedKey(row.key, earlier, row);
      if (row.warning !== undefined) await notify(row.warning);
      hasTtlAttribute ||= row.hasTtlAttribute ?? hasTtlAttribute;
      rowCount++;
    }
    bytesBefore += sizeBytes;
  }
  const dropped = rowCount + invalidCount - staged.count();
  if (dropped > 0)
    await notify(`--last-wins leaves out ${plural(dropped, 'row')}, because a later row has the same key.`);
  // With a misspelled attribute, no item would ever expire.
  if (hasTtlAttribute === false)
    throw new SettingError(
      '--ttl-attribute',
      `no DynamoDB item has a number in ${JSON.stringify(flags.ttlAttribute)}; correct the name, or omit the flag`,
    );
}

async function* counted(
  pieces: AsyncIterable<Uint8Array>,
  onRead: (bytes: number) => void,
): AsyncGenerator<Uint8Array, void, void> {
  let bytes = 0;
  for await (const piece of pieces) {
    bytes += piece.length;
    onRead(bytes);
    yield piece;
  }
}

function repeatedKey(key: string, first: InputPosition, second: InputPosition): CommandFailure {
  return new CommandFailure(
    EXIT.usage,
    `The key ${JSON.stringify(key)} occurs twice (${positionText(first)}, and ${positionText(second)}). Nothing was imported. ` +
      'If several fields form the key, such as a partition key and a sort key, give --key for each. To keep only the last row of each key, add --last-wins.',
  );
}
