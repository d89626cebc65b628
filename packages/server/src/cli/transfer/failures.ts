import { finished } from 'node:stream/promises';
import { print } from '../output/print.ts';
import type { FailedRowsFile } from './failed-file.ts';
import type { InputPosition } from './row.ts';

/** Only the first failures are printed. The file has all of them. */
const FAILURES_SHOWN_MAX = 5;

/** Prints a human-readable line, or with `--json` the fields. */
export type PrintNotice = (line: string, fields?: object) => Promise<void>;

/** Counts, reports and saves the rows that an import could not write. */
export class Failures {
  readonly #printNotice: PrintNotice;
  readonly #createFile: () => Promise<FailedRowsFile | undefined>;
  #file: Promise<FailedRowsFile | undefined> | undefined;
  #reportedCount = 0;
  count = 0;

  /** If `file` is undefined, `createFile` creates one at the first call of `ensureFile`. */
  constructor(
    file: FailedRowsFile | undefined,
    createFile: () => Promise<FailedRowsFile | undefined>,
    printNotice: PrintNotice,
  ) {
    this.#file = file && Promise.resolve(file);
    this.#createFile = createFile;
    this.#printNotice = printNotice;
  }

  /** Returns the file for failed rows, creating it if necessary. `undefined` if it cannot be created. */
  ensureFile(): Promise<FailedRowsFile | undefined> {
    this.#file ??= this.#createFile();
    return this.#file;
  }

  /** The name of the file, if there is one. */
  async fileName(): Promise<string | undefined> {
    return (await this.#file)?.name;
  }

  /** Counts and saves a row, and prints the reason. */
  async saveAndReport(position: InputPosition, code: string, detail: string, row: string | undefined): Promise<void> {
    await this.save(position, code, detail, row);
    if (++this.#reportedCount > FAILURES_SHOWN_MAX) return;
    const { line, item } = position;
    const where = `line ${line}${item === undefined ? '' : `, item ${item}`}`;
    await this.#printNotice(`${where}: ${detail} (${code})`, { line, item, code, detail });
    if (this.#reportedCount < FAILURES_SHOWN_MAX || this.#file) return;
    await this.#printNotice('Further failed rows are counted, but not shown. To see them all, add --errors FILE.');
  }

  /** Counts a row, and appends it to the file if there is one. Prints nothing. */
  async save({ line, item }: InputPosition, code: string, detail: string, row: string | undefined): Promise<void> {
    this.count++;
    const file = await this.#file;
    if (file) await print(file.stream, `${JSON.stringify({ line, item, code, detail, row })}\n`);
  }

  async close(): Promise<void> {
    const file = await this.#file;
    if (!file) return;
    file.stream.end();
    await finished(file.stream);
  }
}
