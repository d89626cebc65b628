import { createRequire } from 'node:module';
import { StoreOpenError } from '../../ports/store.ts';

/** The tested versions of the LevelDB packages. Each package is loaded by the package before it. */
export const TESTED_VERSIONS = { 'classic-level': '3.0.0', 'abstract-level': '3.1.1' };

/**
 * Checks the versions of the packages whose internals `LevelHandle` relies on, as resolved from the module `from`. Pinning is not
 * enough: classic-level depends on a version range, so a package manager may give it a different copy than the pinned version.
 * @throws StoreOpenError
 */
export function ensureTestedVersions(from = import.meta.url): void {
  let load = createRequire(from);
  for (const [name, tested] of Object.entries(TESTED_VERSIONS)) {
    const file = load.resolve(`${name}/package.json`);
    const { version } = load(file) as { version: string };
    if (version !== tested) {
      throw new StoreOpenError(
        'UNREADABLE',
        `the embedded store needs ${name} ${tested}, but ${file} has version ${version}, with which it could lose writes. ` +
          `Install Meridian in its own directory, or add "overrides": { "${name}": "${tested}" } to your package.json and install again`,
      );
    }
    load = createRequire(file);
  }
}
