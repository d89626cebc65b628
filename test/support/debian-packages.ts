import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const DOWNLOAD_MS_MAX = 120_000;
const DEBIAN_KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

/**
 * Unpacks packages of Debian or Ubuntu into `root` in a directory, with those of their dependencies that the machine lacks.
 * This needs no root, starts no service, and changes nothing outside the directory.
 * @throws Error if there is no apt, or it cannot download them
 */
export function unpackDebianPackages(directory: string, packages: readonly string[]): void {
  unpackDownloads(directory, (apt, downloads) => {
    const download = ['install', '--download-only', '--reinstall', '--no-install-recommends', '--yes', ...packages];
    try {
      apt(...download);
    } catch {
      // The machine's lists of packages are missing or out of date, and only root may update them.
      const ownLists = ['-o', `Dir::State::Lists=${join(downloads, 'lists')}`];
      try {
        apt(...ownLists, 'update');
      } catch {
        // One source that fails may not be the one with these packages.
      }
      apt(...ownLists, ...download);
    }
  });
}

/**
 * Like `unpackDebianPackages`, but from the Debian release `suite` and without dependencies.
 * @throws Error also if the machine lacks the package `debian-archive-keyring`
 */
export function unpackFromDebianSuite(directory: string, suite: string, packages: readonly string[]): void {
  unpackDownloads(directory, (apt, downloads) => {
    const sources = join(downloads, 'sources.list');
    writeFileSync(sources, `deb [signed-by=${DEBIAN_KEYRING}] http://deb.debian.org/debian ${suite} main\n`);
    const options = [
      `Dir::Etc::SourceList=${sources}`,
      'Dir::Etc::SourceParts=-',
      `Dir::State::Lists=${join(downloads, 'lists')}`,
    ].flatMap((option) => ['-o', option]);
    apt(...options, 'update');
    apt(...options, 'download', ...packages.map((name) => `${name}/${suite}`));
  });
}

function unpackDownloads(
  directory: string,
  download: (apt: (...args: readonly string[]) => void, downloads: string) => void,
): void {
  const downloads = join(directory, 'downloads');
  for (const name of ['archives', 'lists']) mkdirSync(join(downloads, name, 'partial'), { recursive: true });
  const run = (command: string, ...args: readonly string[]) =>
    execFileSync(command, args, { cwd: join(downloads, 'archives'), stdio: 'ignore', timeout: DOWNLOAD_MS_MAX });
  const apt = (...args: readonly string[]) =>
    run(
      'apt-get',
      '-o',
      `Dir::Cache=${downloads}`,
      '-o',
      'Debug::NoLocking=true',
      '-c',
      join(downloads, 'apt.conf'),
      ...args,
    );
  // The machine's hooks would clean or update its own directories.
  writeFileSync(join(downloads, 'apt.conf'), '#clear APT::Update;\n#clear DPkg;\n');
  download(apt, downloads);
  for (const file of globSync('archives/*.deb', { cwd: downloads }))
    run('dpkg', '--extract', join(downloads, file), join(directory, 'root'));
  rmSync(downloads, { recursive: true });
}

/** The directories with the unpacked shared libraries, relative to `directory`. */
export function libraryDirectories(directory: string): readonly string[] {
  return globSync('root/{usr/,}lib/*-linux-*', { cwd: directory });
}

/** Unpacks packages into a directory. `program` in this directory then starts the program of that name. */
export function unpackDebianProgram(directory: string, program: string, packages: readonly string[]): void {
  unpackDebianPackages(directory, packages);
  const libraries = libraryDirectories(directory).map((path) => `\${0%/*}/${path}`);
  const [binary] = globSync(`root/usr/{s,}bin/${program}`, { cwd: directory });
  const script = `#!/bin/sh\nLD_LIBRARY_PATH="${libraries.join(':')}" exec "\${0%/*}/${binary}" "$@"\n`;
  writeFileSync(join(directory, program), script, { mode: 0o755 });
}
