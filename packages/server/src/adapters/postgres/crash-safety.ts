import type { Log } from '../../ports/log.ts';
import type { StatementAnswer } from './pipeline.ts';

/** In the order in which `SAFEGUARDS` returns the settings, from `FIRST_CELL` on. */
const DANGERS = [
  ['fsync', 'a crash of its machine can damage the whole database'],
  ['full_page_writes', 'a crash of its machine can damage pages, unless its file system always writes whole pages'],
  ['data_checksums', 'a damaged page can be read as a wrong value, which then reaches other regions'],
] as const;
const FIRST_CELL = 2;

/**
 * Warns if the server's settings let a crash destroy committed data, or let damage go unnoticed. Only its operator can change them, at any
 * time.
 */
export class CrashSafety {
  readonly #log: Pick<Log, 'warn'> | undefined;
  readonly #wasOff: boolean[] = [];

  constructor(log: Pick<Log, 'warn'> | undefined) {
    this.#log = log;
  }

  /** `safeguards` is the answer to the statement `SAFEGUARDS`. */
  check({ rows: [cells = []] }: StatementAnswer): void {
    for (const [at, [setting, danger]] of DANGERS.entries()) {
      const isOff = cells[FIRST_CELL + at] === 'off';
      if (isOff && !this.#wasOff[at])
        this.#log?.warn({ setting: `${setting} = off` }, `the database server is not safe: ${danger}`);
      this.#wasOff[at] = isOff;
    }
  }
}
