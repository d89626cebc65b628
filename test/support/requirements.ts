import { MissingError } from './missing-error.ts';

/** `make test-ci OFFLINE=1` sets it. */
export function isOffline(): boolean {
  return process.env.OFFLINE === '1';
}

/** Fails a test of `make test` that needs more than `npm ci` installs, also on a machine that happens to have it. */
export function requireLaterTier(what: string): void {
  if (process.env.TEST_TIER === 'quick') throw new Error(`This test needs ${what}, so give it the tag "ci".`);
}

/**
 * Call it before a download.
 * @throws MissingError if the tests may download nothing
 */
export function requireDownload(what: string): void {
  requireLaterTier(what);
  if (isOffline()) throw new MissingError(`The tests would have to download ${what}. Run them without OFFLINE=1.`);
}

/** @throws MissingError on other systems */
export function requireLinux(forWhat: string): void {
  if (process.platform !== 'linux') throw new MissingError(`Linux is needed for ${forWhat}.`);
}
