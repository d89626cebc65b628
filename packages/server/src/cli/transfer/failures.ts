import { finished } from 'node:stream/promises';
import { print } from '../output/print.ts';
import type { FailedRowsFile } from './failed-file.ts';
import type { BadRow, InputPosition } from './row.ts';

/** Only the first failures are printed. The file has all of them. */
const FAILURES_SHOWN_MAX = 5;

/** Prints a human-readable line, or with `--json` the fields. */
export type PrintNotice = (line: string, fields?: object) => Promise<void>;

/** The position of a failed row, and the format of the text that is saved for it. */
type Origin = InputPosition & Pick<BadRow, 'format'>;

/** Such as "line 3, item 2". */
export function positionText({ file, line, item }: InputPosition): string {
  return [file, line && `line ${line}`, item && `item ${item}`].filter(Boolean).join(', ');
}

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
  async saveAndReport(position: Origin, code: string, detail: string, row: string | undefined): Promise<void> {
    await this.save(position, code, detail, row);
    if (++this.#reportedCount > FAILURES_SHOWN_MAX) return;
    const { file, line, item } = position;
    await this.#printNotice(`${positionText(position)}: ${detail} (${code})`, { file, line, item, code, detail });
    if (this.#reportedCount < FAILURES_SHOWN_MAX || this.#file) return;
    await this.#printNotice('Further failed rows are counted, but not shown. To see them all, add --errors FILE.');
  }

  /** Counts a row, and appends it to the file if there is one. Prints nothing. */
  async save(
    { file, line, item, format }: Origin,
    code: string,
    detail: string,
    row: string | undefined,
  ): Promise<void> {
    this.count++;
    const output = await this.#file;
    if (output) await print(output.stream, `${JSON.stringify({ file, line, item, format, code, detail, row })}\n`);
  }

  async close(): Promise<void> {
    const file = await this.#file;
    if (!file) return;
    file.stream.end();
    await finished(file.stream);
  }
}
