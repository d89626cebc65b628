/** An invalid setting. Its message is one line with the location and what is expected. The program exits with code 2. */
export class SettingError extends Error {
  override readonly name = 'SettingError';

  /** `where` is the file, flag or variable, and the path within a file. */
  constructor(where: string, problem: string) {
    super(`${where}: ${problem}`.replaceAll(/\s*\n\s*/g, ' '));
  }
}

/** Creates the error for a location in the cluster file, such as `regions[0].name`. */
export type ConfigErrorFactory = (at: string, problem: string) => Error;
