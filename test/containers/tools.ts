import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { filledOnce } from '../support/cache-directory.ts';
import { libraryDirectories, unpackDebianPackages } from '../support/debian-packages.ts';
import { MissingError } from '../support/missing-error.ts';
import { requireLinux } from '../support/requirements.ts';

const PACKAGES = [
  'containerd',
  'debootstrap',
  'docker.io',
  'iproute2',
  'iptables',
  'runc',
  'systemd-container',
  'tini',
];

/**
 * Returns the variables with which Debian's Docker, `systemd-nspawn` and `debootstrap` run from the cache.
 * @throws MissingError on a machine where they cannot work
 */
export function toolsEnvironment() {
  requireLinux('containers');
  if (process.getuid?.() !== 0) throw new MissingError('Containers need root.');
  if (!readFileSync('/etc/os-release', 'utf8').includes('VERSION_CODENAME=bookworm'))
    throw new MissingError(
      'The engine and the stand-ins for images are made of packages of Debian 12. Use that system.',
    );
  if (!existsSync('/sys/fs/cgroup/devices'))
    throw new MissingError('Containers need cgroups of version 1. Boot with systemd.unified_cgroup_hierarchy=0.');

  const directory = filledOnce(`debian-${PACKAGES.join('+')}`, (empty) => {
    unpackDebianPackages(empty, PACKAGES);
    symlinkSync('xtables-nft-multi', join(empty, 'root/usr/sbin/iptables'));
  });
  const libraries = libraryDirectories(directory).map((path) => join(directory, path));
  const below = (name: string) => libraries.map((path) => join(path, name));
  const programs = ['usr/sbin', 'usr/bin', 'bin'].map((path) => join(directory, 'root', path));
  return {
    PATH: [...programs, process.env.PATH, '/usr/sbin'].join(delimiter),
    LD_LIBRARY_PATH: [...libraries, ...below('systemd')].join(delimiter),
    XTABLES_LIBDIR: below('xtables').join(delimiter),
    DEBOOTSTRAP_DIR: join(directory, 'root/usr/share/debootstrap'),
  };
}
