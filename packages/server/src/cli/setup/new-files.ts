import { lstatSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';

/** What the folder of a cluster has. */
export const NAMES = {
  cluster: 'cluster.yaml',
  secret: 'cluster.secret',
  token: 'admin.token',
  root: 'ca.pem',
  rootKey: 'ca.key',
  backupKey: 'backup.key',
  backupCredentials: 'backup.credentials',
  settings: 'meridian.yaml',
  nodes: 'nodes',
} as const;

const MODES = { plain: 0o644, secret: 0o600, program: 0o755 };

export interface NewFile {
  /** Within the folder of the cluster. */
  readonly path: string;
  readonly text: string;
  readonly mode?: keyof typeof MODES;
}

/** @throws SettingError, before it writes any file, if one of them exists */
export function writeNewFiles(folder: string, files: readonly NewFile[]): void {
  const existing = files
    .map(({ path }) => join(folder, path))
    .find((path) => lstatSync(path, { throwIfNoEntry: false }));
  if (existing !== undefined) throw new SettingError(existing, 'exists already, so nothing was written');
  for (const { path, text, mode = 'plain' } of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true, mode: 0o700 });
    writeFileSync(join(folder, path), text, { flag: 'wx', mode: MODES[mode] });
  }
}
