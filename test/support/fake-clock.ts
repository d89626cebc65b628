import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const LIBRARIES = '/usr/lib';
const LIBRARY = 'faketime/libfaketimeMT.so.1';

/**
 * Shifts the wall clock of one process with the library of Debian's package `faketime`. The library is preloaded, and
 * reads the offset from a file once a second. The monotonic clock does not change, as when an operator or a time daemon
 * sets the clock.
 */
export class FakeClock {
  readonly #file: string;
  readonly #library: string;

  private constructor(library: string, file: string) {
    this.#library = library;
    this.#file = file;
    this.set(0);
  }

  /** `undefined` if the library is not installed. */
  static in(directory: string, node: string): FakeClock | undefined {
    const library = libraryPath();
    return library === undefined ? undefined : new FakeClock(library, join(directory, `${node}.clock`));
  }

  /** Environment variables for the process. */
  get env(): Readonly<Record<string, string>> {
    return {
      LD_PRELOAD: this.#library,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      DONT_FAKE_MONOTONIC: '1',
      NO_FAKE_STAT: '1',
    };
  }

  /** Takes effect within a second. */
  set(offsetSeconds: number): void {
    writeFileSync(this.#file, `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}\n`);
  }
}

export function canSetClocks(): boolean {
  return libraryPath() !== undefined;
}

/** The directory is named after the CPU architecture. */
function libraryPath(): string | undefined {
  if (!existsSync(LIBRARIES)) return undefined;
  return readdirSync(LIBRARIES)
    .map((directory) => join(LIBRARIES, directory, LIBRARY))
    .find((path) => existsSync(path));
}
