// Reads and creates the file that holds the cluster's shared secret.

import { randomBytes } from 'node:crypto';
import { filePermissionWarnings, writePrivateFile } from './private-file.ts';
import { readConfiguredFile } from './read-file.ts';
import { SettingError } from './setting-error.ts';

/** Shorter secrets can be guessed. */
export const SECRET_BYTES_MIN = 16;
const SECRET_BYTES_NEW = 32;

export interface Secret {
  /** The secret that this node signs with, without white space around it. */
  readonly bytes: Uint8Array;
  /** Secrets that are also accepted during a rotation. */
  readonly otherAcceptedSecrets: readonly Uint8Array[];
  /** A warning if other users on this machine can read the file. */
  readonly warnings: readonly string[];
}

/**
 * A file with several secrets has a line `sign-with: SECRET`, then lines `accept: SECRET`. Any other
 * file is a single secret, because a secret may span several lines.
 */
const SIGN_WITH = /^sign-with:/;
const ACCEPT = /^accept:/m;

/** @throws SettingError if the file is missing or unreadable, or a secret is too short. */
export function readSecret(path: string): Secret {
  const text = readConfiguredFile(path, "there is no such secret file; 'meridian secret FILE' makes one")
    .toString()
    .trim();
  const [first = '', ...others] = SIGN_WITH.test(text) ? text.replace(SIGN_WITH, '').split(ACCEPT) : [text];
  return {
    bytes: encodeSecret(path, first),
    otherAcceptedSecrets: others.map((other) => encodeSecret(path, other)),
    warnings: filePermissionWarnings(path),
  };
}

function encodeSecret(path: string, secret: string): Uint8Array {
  const bytes = new TextEncoder().encode(secret.trim());
  if (bytes.length < SECRET_BYTES_MIN)
    throw new SettingError(
      path,
      `the secret has ${bytes.length} bytes, at least ${SECRET_BYTES_MIN} are needed; 'meridian secret FILE' makes one`,
    );
  return bytes;
}

/**
 * Writes a new secret that only this user can read.
 * @throws SettingError if the file exists: nodes may be using it.
 */
export function createSecretFile(path: string): void {
  writePrivateFile(path, randomBytes(SECRET_BYTES_NEW).toString('base64url'));
}
