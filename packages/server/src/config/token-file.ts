// Creates, reads and hashes the bearer tokens with which clients authenticate.

import { createHash, randomBytes } from 'node:crypto';
import { isBearerToken } from '@meridian/core/base/bearer-token';
import { filePermissionWarnings } from './private-file.ts';
import { readConfiguredText } from './read-file.ts';
import { SettingError } from './setting-error.ts';

const TOKEN_BYTES = 32;
/** Container platforms mount secrets here, and choose the modes of the files, so a warning would not help. */
const MOUNTED_SECRETS = '/run/secrets/';

export interface TokenFile {
  readonly token: string;
  /** A warning if other users on this machine can read the file. */
  readonly warnings: readonly string[];
}

/** @throws SettingError if the file is missing or unreadable, or holds anything but one token */
export function readTokenFile(path: string): TokenFile {
  const token = readConfiguredText(path, 'there is no such token file').trim();
  if (!isBearerToken(token)) throw new SettingError(path, 'expected a file with one token, and nothing else');
  return { token, warnings: path.startsWith(MOUNTED_SECRETS) ? [] : filePermissionWarnings(path) };
}

export function newToken(): string {
  return `mrd_${randomBytes(TOKEN_BYTES).toString('base64url')}`;
}

/** The hash that a cluster file stores instead of the token. */
export function hashOfToken(token: string): string {
  return createHash('sha256').update(token).digest('hex');
}
