import { SettingError } from '../../../config/setting-error.ts';
import type { RereadableInput } from '../rereadable-input.ts';
import type { ReadRow } from '../row.ts';
import type { StoreFlags, StoreName } from '../stores/store-row.ts';
import { rejectTtlAttribute } from '../stores/stores.ts';
import { readCsvRows } from './csv-rows.ts';
import { detectCsvTable, type TableFlags } from './csv-table.ts';
import { detectSyntax } from './detect-format.ts';
import { headOf, NOT_TEXT_ADVICE, readFileText } from './file-text.ts';
import { readJsonRows } from './json-rows.ts';

export interface FormatFlags extends TableFlags, StoreFlags {
  readonly format?: 'json' | 'csv' | StoreName;
  readonly encoding?: string;
  readonly detectTypes?: boolean;
  readonly prefix?: string;
}

/** Tells the user how a file is interpreted, or what the import leaves out. */
export type Notify = (notice: string) => Promise<void>;

/** How many characters are inspected to detect the syntax. They hold the first rows of nearly every table. */
const HEAD_LENGTH = 64 * 1024;

/**
 * Reads one file of `meridian import`, compressed or not. Its content decides the format, unless `--format` names it.
 * @throws SettingError if the file is neither JSON nor CSV, or its columns are ambiguous
 */
export async function* readRows(
  input: RereadableInput,
  flags: FormatFlags,
  notify: Notify,
): AsyncGenerator<ReadRow, void, void> {
  const { name } = input;
  const readText = () => readFileText(input, flags.encoding);
  const head = await headOf(readText(), HEAD_LENGTH);
  const isWhole = head.length < HEAD_LENGTH;
  // A failed export can leave an empty file.
  if (isWhole && head.trim() === '') return await notify(`${name} is empty.`);
  if (/^[^\n]*\0/.test(head)) throw new SettingError(name, `expected text, found zero bytes. ${NOT_TEXT_ADVICE}`);
  const syntax = flags.format === 'csv' ? 'csv' : detectSyntax(head);
  if (typeof syntax === 'object') throw new SettingError(name, syntax.problem);
  if (syntax !== 'csv') return yield* readJsonRows({ name, readText, syntax }, flags, notify);
  if ((flags.format ?? 'csv') !== 'csv')
    throw new SettingError(name, `expected JSON for --format ${flags.format}, found other text`);
  rejectTtlAttribute(name, flags);
  const table = await detectCsvTable(head, isWhole, flags);
  if ('problem' in table) throw new SettingError(name, table.problem);
  yield* readCsvRows({ name, readText, table }, flags, notify);
}
