// Reads the rows of a JSON file for `meridian import`.

import { SettingError } from '../../../config/setting-error.ts';
import { parseObject } from '../../input/json-object.ts';
import { isFailedRow } from '../failed-row.ts';
import { splitIntoLines } from '../lines.ts';
import { type InputPosition, type ParsedRow, parseRow, type ReadRow } from '../row.ts';
import { detectResponse, readResponseRows } from '../stores/responses.ts';
import type { StoreName } from '../stores/store-row.ts';
import { formatOfRow, rejectTtlAttribute, STORES } from '../stores/stores.ts';
import type { ReadText } from './file-text.ts';
import { splitJsonValues } from './json-texts.ts';
import type { FormatFlags, Notify } from './read-rows.ts';

interface JsonFile {
  readonly name: string;
  readonly readText: ReadText;
  readonly syntax: 'json lines' | 'json values';
}

interface RowText extends InputPosition {
  /** `undefined` for a row that exceeds the length limit. */
  readonly text: string | undefined;
  readonly isCutOff?: boolean;
}

const TOO_LONG = 'The row is too long to import. Check it for a missing closing quote or line break.';
const CUT_OFF = 'The JSON ends here, but is not complete. Rows may be missing, so copy or create the file again.';

/** All rows of a file have one format: Meridian's own, or that of another store. */
export async function* readJsonRows(
  { name, readText, syntax }: JsonFile,
  flags: FormatFlags,
  notify: Notify,
): AsyncGenerator<ReadRow, void, void> {
  const response = flags.format === 'json' ? undefined : await detectResponse(readText());
  const splitRows = (): AsyncIterable<RowText> =>
    syntax === 'json lines' ? splitJsonLines(readText()) : splitJsonValues(readText());
  const format = response ?? (await chooseFormat(splitRows(), flags));
  if (format !== 'dynamodb' && format !== 'failed rows') rejectTtlAttribute(name, flags);
  const store = format === 'json' || format === 'failed rows' ? undefined : format;
  if (store !== undefined) {
    checkFlags(name, store, flags);
    await notify(`The rows are read as an export of ${STORES[store].title}.`);
  }
  const rows: AsyncIterable<RowText> = response ? readResponseRows(name, readText(), response, notify) : splitRows();
  for await (const { line, item, text, isCutOff } of rows) {
    const row: ParsedRow =
      isCutOff || text === undefined
        ? { problem: isCutOff ? CUT_OFF : TOO_LONG }
        : parseRow(text, flags.prefix ?? '', flags, store);
    yield 'problem' in row ? { line, item, text, format: store, ...row } : { line, item, ...row };
  }
}

/** A broken row does not affect the next line. */
async function* splitJsonLines(pieces: AsyncIterable<string>): AsyncGenerator<RowText, void, void> {
  for await (const { number: line, text } of splitIntoLines(pieces)) {
    const trimmed = text?.trim();
    // Accept a JSON array whose brackets are missing.
    if (trimmed !== '') yield { line, text: trimmed?.endsWith(',') ? trimmed.slice(0, -1) : trimmed };
  }
}

/** The format that `--format` names, or else that of the first row that only one format can have. */
async function chooseFormat(
  rows: AsyncIterable<RowText>,
  flags: FormatFlags,
): Promise<StoreName | 'json' | 'failed rows'> {
  for await (const { text = '' } of rows) {
    const row = parseObject(text);
    if (!row) continue;
    // Each failed row names its own format.
    if (isFailedRow(row, flags)) return 'failed rows';
    const format = flags.format ?? formatOfRow(row, flags);
    if (format !== undefined && format !== 'csv') return format;
  }
  return 'json';
}

function checkFlags(name: string, store: StoreName, { format = store, key, value }: FormatFlags): void {
  const { title, hasDocuments } = STORES[store];
  if (format !== store) throw new SettingError(name, `expected --format ${format}, found an export of ${title}`);
  if (!hasDocuments && (key !== undefined || value !== undefined))
    throw new SettingError(
      name,
      `an export of ${title} needs neither --key nor --value; to import its rows without decoding them, add --format json`,
    );
  if (store === 'dynamodb' && key === undefined)
    throw new SettingError(
      name,
      'an export of DynamoDB does not name its key; add --key with the partition key, and another --key with the sort key if the table has one',
    );
}
