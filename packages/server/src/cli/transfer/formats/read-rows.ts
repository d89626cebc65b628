import { CommandFailure, EXIT } from '../../exit-codes.ts';
import { formatQuotedNames } from '../columns.ts';
import { skipCharacters } from '../lines.ts';
import type { ReadRow } from '../row.ts';
import type { ImportSource } from '../source.ts';
import { parseCsvRecords } from './csv-records.ts';
import { readCsvRows } from './csv-rows.ts';
import { detectCsvTable, type Table, type TableFlags } from './csv-table.ts';
import { decompressed } from './decompress.ts';
import { adviseOnSingleObject, detectFormat } from './detect-format.ts';
import { rejectUnsupportedBinary, rejectUnsupportedText } from './foreign-files.ts';
import { readJsonLineRows, readJsonValueRows } from './json-rows.ts';
import { type ColumnKind, detectColumnKinds } from './number-columns.ts';
import { adviseOnOtherStoreExport } from './other-stores.ts';
import { decodeTextStream, detectEncoding } from './text-encoding.ts';
import { diagnoseWrongEncoding, isProbablyUtf8 } from './unreadable.ts';

export interface FormatFlags extends TableFlags {
  readonly encoding?: string;
  readonly detectTypes?: boolean;
  readonly prefix?: string;
}

interface Rows {
  readonly rows: AsyncIterable<ReadRow>;
  /** How the file was interpreted, for the user to check. */
  readonly notes: readonly string[];
}

/**
 * Reads the input of `meridian import`: newline-delimited JSON, a JSON array or CSV, compressed or not, in any
 * encoding. All of these are detected from the content. Rows are yielded while the source is read.
 * @throws CommandFailure before the first row, if the file has another format or its columns are ambiguous
 */
export async function readRows(
  { content, name, reopen }: Pick<ImportSource, 'content' | 'name' | 'reopen'>,
  flags: FormatFlags,
): Promise<Rows> {
  // Detection uses `head`, the first bytes. `isWholeStream` says that the input has no more, and `bytes` streams all of
  // it.
  const { head, isWholeStream, bytes, unpack } = await decompressed(content, name);
  rejectUnsupportedBinary(head, name);
  const encoding = detectEncoding(head, flags.encoding);
  const text = await decodeHead(head, isWholeStream, encoding);
  rejectUnsupportedText(text, name);
  const { prefix = '' } = flags;
  const pieces = decodeTextStream(bytes, encoding);
  const notes = isProbablyUtf8(head, encoding)
    ? [
        `${name} looks like UTF-8, but is read as ${encoding}. If characters come out wrong, import it with --encoding utf-8.`,
      ]
    : [];
  // A failed export can leave an empty file.
  if (isWholeStream && text.trim() === '') notes.push(`${name} is empty.`);
  const file = { name, unpack };
  const singleObjectAdvice = isWholeStream && flags.key === undefined ? adviseOnSingleObject(text, file) : undefined;
  const conversionAdvice = adviseOnOtherStoreExport(text, file, flags) ?? singleObjectAdvice;
  if (conversionAdvice !== undefined) throw usageError(name, conversionAdvice);
  const format = detectFormat(text);
  if (format === 'json lines') return { rows: readJsonLineRows(pieces, prefix, flags), notes };
  const problem = diagnoseWrongEncoding(head, text, encoding);
  if (problem !== undefined) throw usageError(name, problem);
  if (format === 'json values') return { rows: readJsonValueRows(pieces, prefix, flags), notes };
  const table = format === 'csv' ? await detectCsvTable(text, isWholeStream, flags) : format;
  if ('problem' in table) throw usageError(name, table.problem);
  // Type detection scans the whole input in a separate pass, if it can be reopened. A pipe cannot be reopened, so
  // only its beginning is scanned.
  const findKinds = async (): Promise<readonly ColumnKind[]> => {
    const textToScan = reopen ? decodeTextStream((await decompressed(reopen(), name)).bytes, encoding) : [text];
    return detectColumnKinds(parseCsvRecords(skipCharacters(textToScan, table.headerOffset), table), table.separator);
  };
  const kinds = flags.detectTypes ? await findKinds() : undefined;
  const numbers = kinds?.map((kind) => kind === 'numbers');
  const rows = readCsvRows(pieces, table, prefix, numbers);
  if (flags.detectTypes && !reopen && !isWholeStream) notes.push(SAMPLED_TYPES_WARNING);
  if (table.columns.warning !== undefined) notes.push(table.columns.warning);
  return { rows, notes: [...notes, describeTable(table, encoding, flags, name), ...commaWarnings(table, kinds)] };
}

const SAMPLED_TYPES_WARNING =
  'Numeric columns are detected from the first rows only. To detect the types from all rows, import a file, not a pipe.';

/** Decodes `head`, omitting a final character that is cut off. */
async function decodeHead(head: Buffer, isWhole: boolean, encoding: string): Promise<string> {
  const pieces: string[] = [];
  for await (const piece of decodeTextStream([head], encoding)) pieces.push(piece);
  return isWhole ? pieces.join('') : (pieces[0] ?? '');
}

function usageError(name: string, problem: string): CommandFailure {
  return new CommandFailure(EXIT.usage, `${name}: ${problem}`);
}

function describeTable(
  { separator, columns, names }: Table,
  encoding: string,
  flags: FormatFlags,
  name: string,
): string {
  const others = names.filter((other) => other !== '' && other !== columns.key);
  const value =
    columns.value === undefined ? `an object of ${formatQuotedNames(others)}` : formatQuotedNames([columns.value]);
  const cells = flags.detectTypes ? '' : ' Cells stay text; --detect-types converts numbers, true and false.';
  return `${name} is read as CSV with the separator ${JSON.stringify(separator)}, in ${encoding}. Key: ${formatQuotedNames([columns.key])}. Value: ${value}.${cells}`;
}

function commaWarnings({ names, columns }: Table, kinds: readonly ColumnKind[] = []): readonly string[] {
  const isInValue = (name: string) => (columns.value === undefined ? name !== columns.key : name === columns.value);
  const ambiguousColumns = names.filter((name, at) => kinds[at] === 'commas' && isInValue(name));
  if (ambiguousColumns.length === 0) return [];
  return [
    `The numbers in ${formatQuotedNames(ambiguousColumns)} stay text, because a comma or a dot in them may mark either decimals or thousands. To store numbers, write them as in 1234.5.`,
  ];
}
