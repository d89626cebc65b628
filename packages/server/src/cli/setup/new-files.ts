// Names, reads and writes the files of a cluster directory. `meridian init` creates that directory, with the cluster's
// configuration and secrets, and with one subdirectory per node under `nodes/`.

import { type Dirent, existsSync, lstatSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readConfiguredText } from '../../config/read-file.ts';
import { SettingError } from '../../config/setting-error.ts';

/** The names of the files in a cluster directory. */
export const FILE_NAMES = {
  cluster: 'cluster.yaml',
  secret: 'cluster.secret',
  token: 'admin.token',
  /** The certificate of the cluster's CA. `caKey` is its private key. */
  caCertificate: 'ca.pem',
  caKey: 'ca.key',
  backupKey: 'backup.key',
  backupCredentials: 'backup.credentials',
  settings: 'meridian.yaml',
  nodes: 'nodes',
} as const;

const MODES = { plain: 0o644, secret: 0o600, program: 0o755 };

export interface NewFile {
  /** Relative to the cluster directory. */
  readonly path: string;
  readonly text: string;
  readonly mode?: keyof typeof MODES;
}

/** @throws SettingError, before writing anything, if one of the files exists */
export function writeNewFiles(directory: string, files: readonly NewFile[]): void {
  const existing = files
    .map(({ path }) => join(directory, path))
    .find((path) => lstatSync(path, { throwIfNoEntry: false }));
  if (existing !== undefined)
    throw new SettingError(
      existing,
      'exists already, so nothing was written; choose another directory for the new cluster',
    );
  replaceFiles(directory, files);
}

/** Replaces each file atomically, because a node may be running in its directory. */
export function replaceFiles(directory: string, files: readonly NewFile[]): void {
  for (const { path, text, mode = 'plain' } of files) {
    const [file, partial] = [join(directory, path), join(directory, `${path}.partial`)];
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    rmSync(partial, { force: true });
    writeFileSync(partial, text, { flag: 'wx', mode: MODES[mode] });
    renameSync(partial, file);
  }
}

/** Reads a file in the cluster directory. Returns `undefined` if it does not exist. */
export type ReadInDirectory = (path: string) => string | undefined;

export function createFileReader(directory: string): ReadInDirectory {
  return (path) =>
    existsSync(join(directory, path)) ? readConfiguredText(join(directory, path), 'there is no such file') : undefined;
}

export function listNodeDirectories(directory: string): readonly string[] {
  return nodesDirectoryEntries(directory)
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
}

/** The top-level entries of the `nodes` directory. */
export function nodesDirectoryEntries(directory: string): readonly Dirent[] {
  const nodes = join(directory, FILE_NAMES.nodes);
  return existsSync(nodes) ? readdirSync(nodes, { withFileTypes: true }) : [];
}
