import { execFileSync, spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { serverUser } from '@meridian/server/cli/postgres/postgres-programs';
import { libraryFolders } from '../support/debian-packages.ts';
import { MissingError } from '../support/missing-error.ts';
import { patroniPackages, requireSystemPackage } from '../support/system-packages.ts';

export interface Programs {
  /** The directory of the Python scripts `patroni` and `patronictl`. */
  readonly patroniBin: string;
  readonly postgresBin: string;
  /** Lets Patroni and PostgreSQL find their libraries. */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Copies Patroni and PostgreSQL to `folder`, because the user who runs them cannot read root's cache. Puts etcd and HAProxy
 * on the PATH.
 * @throws MissingError if a program is unavailable, or if the faults would trigger a real watchdog
 */
export function installPrograms(folder: string): Programs {
  if (spawnSync('test', ['-w', '/dev/watchdog'], { ...serverUser() }).status === 0)
    throw new MissingError('Patroni can write to /dev/watchdog, so killing it would reset this machine.');
  execFileSync('cp', ['-a', patroniPackages(), folder]);
  execFileSync('chmod', ['-R', 'a+rX', folder]);
  requireSystemPackage('etcd');
  requireSystemPackage('haproxy');
  const unpacked = join(folder, 'root/usr');
  // A dependency that is already installed is not unpacked.
  const [initdb] = [unpacked, '/usr'].flatMap((usr) => globSync(`${usr}/lib/postgresql/*/bin/initdb`));
  if (initdb === undefined) throw new MissingError('PostgreSQL is missing. Run "apt-get install postgresql".');
  const libraries = libraryFolders(folder).map((path) => join(folder, path));
  return {
    patroniBin: join(unpacked, 'bin'),
    postgresBin: dirname(initdb),
    env: {
      PATH: `${unpacked}/bin:/usr/bin:/bin`,
      PYTHONPATH: join(unpacked, 'lib/python3/dist-packages'),
      LD_LIBRARY_PATH: libraries.join(':'),
    },
  };
}
