import { execFileSync, spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { serverUser } from '@meridian/server/cli/postgres/postgres-programs';
import { filledOnce } from '../support/cache-directory.ts';
import { libraryDirectories, unpackFromDebianSuite } from '../support/debian-packages.ts';
import { MissingError } from '../support/missing-error.ts';
import { patroniPackages, requireSystemPackage } from '../support/system-packages.ts';

export type EtcdApi = 'v2' | 'v3';

export interface Programs {
  readonly etcd: string;
  /** The directory of the Python scripts `patroni` and `patronictl`. */
  readonly patroniBin: string;
  readonly postgresBin: string;
  /** Lets Patroni and PostgreSQL find their libraries. */
  readonly env: Readonly<Record<string, string>>;
}

/**
 * Copies Patroni and PostgreSQL to `directory`, because the user who runs them cannot read root's cache. Puts etcd and HAProxy
 * on the PATH. For v3, Patroni and etcd come from Debian 13, because `configure` rejects the Patroni of Debian 12.
 * @throws MissingError if a program is unavailable, or if the faults would trigger a real watchdog
 */
export function installPrograms(directory: string, api: EtcdApi): Programs {
  if (spawnSync('test', ['-w', '/dev/watchdog'], { ...serverUser() }).status === 0)
    throw new MissingError('Patroni can write to /dev/watchdog, so killing it would reset this machine.');
  execFileSync('cp', ['-a', patroniPackages(), directory]);
  if (api === 'v3') execFileSync('cp', ['-a', newerPackages(), join(directory, 'newer')]);
  else requireSystemPackage('etcd');
  execFileSync('chmod', ['-R', 'a+rX', directory]);
  requireSystemPackage('haproxy');
  const unpacked = join(directory, 'root/usr');
  // A dependency that is already installed is not unpacked.
  const [initdb] = [unpacked, '/usr'].flatMap((usr) => globSync(`${usr}/lib/postgresql/*/bin/initdb`));
  if (initdb === undefined) throw new MissingError('PostgreSQL is missing. Run "apt-get install postgresql".');
  const libraries = libraryDirectories(directory).map((path) => join(directory, path));
  const preferred = api === 'v3' ? join(directory, 'newer/root/usr') : unpacked;
  return {
    etcd: api === 'v3' ? join(preferred, 'bin/etcd') : 'etcd',
    patroniBin: join(preferred, 'bin'),
    postgresBin: dirname(initdb),
    env: {
      PATH: `${preferred}/bin:${unpacked}/bin:/usr/bin:/bin`,
      PYTHONPATH: [preferred, unpacked].map((usr) => join(usr, 'lib/python3/dist-packages')).join(':'),
      LD_LIBRARY_PATH: libraries.join(':'),
    },
  };
}

function newerPackages(): string {
  return filledOnce('debian-trixie-patroni', (directory) => {
    try {
      unpackFromDebianSuite(directory, 'trixie', ['patroni', 'etcd-server']);
    } catch {
      throw new MissingError(
        'The Patroni of Debian 13 is missing. Its download needs deb.debian.org and the package debian-archive-keyring.',
      );
    }
  });
}
