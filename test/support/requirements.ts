import { MissingError } from './missing-error.ts';

/** `make test OFFLINE=1` sets it. */
export function isOffline(): boolean {
  return process.env.OFFLINE === '1';
}

/**
 * Call it before a download.
 * @throws MissingError if the tests may download nothing
 */
export function requireDownload(what: string): void {
  if (isOffline()) throw new MissingError(`The tests would have to download ${what}. Run them without OFFLINE=1.`);
}

/** @throws MissingError on other systems */
export function requireLinux(forWhat: string): void {
  if (process.platform !== 'linux') throw new MissingError(`Linux is needed for ${forWhat}.`);
}
