import type { Log } from '../../ports/log.ts';
import type { StatementResult } from './pipeline.ts';

/**
 * The server settings that are unsafe when off, each with its risk. `SAFEGUARDS`, the SQL statement that reads the
 * settings, returns them in this order, starting at the column `FIRST_CELL`.
 */
const DANGERS = [
  ['fsync', 'a crash of the database host can corrupt the whole database'],
  ['full_page_writes', 'a crash of the database host can corrupt pages, unless its file system writes them atomically'],
  ['data_checksums', 'a corrupt page can be read as a wrong value, which then replicates to other regions'],
] as const;
const FIRST_CELL = 2;

/**
 * Warns if the server's settings let a crash destroy committed data, or let corruption go undetected.
 * Only the server's operator can change these settings, and may do so at any time.
 */
export class CrashSafety {
  readonly #log: Pick<Log, 'warn'> | undefined;
  readonly #wasOff: boolean[] = [];

  constructor(log: Pick<Log, 'warn'> | undefined) {
    this.#log = log;
  }

  /** Checks the result of the `SAFEGUARDS` statement. */
  check({ rows: [cells = []] }: StatementResult): void {
    for (const [at, [setting, danger]] of DANGERS.entries()) {
      const isOff = cells[FIRST_CELL + at] === 'off';
      if (isOff && !this.#wasOff[at])
        this.#log?.warn(
          { event: 'postgres.unsafe_setting', setting: `${setting} = off` },
          `a PostgreSQL safety setting is off and should be turned on: ${danger}`,
        );
      this.#wasOff[at] = isOff;
    }
  }
}
