// Reads environment variables from a `.env` file.

import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { parse } from 'dotenv';
import { decodeText } from './decode-text.ts';
import { describeReadError, readConfiguredText } from './read-file.ts';
import { SettingError } from './setting-error.ts';

type Environment = Record<string, string | undefined>;

/** A line that is meant to set one of our variables, also in the syntax of a Windows shell. */
const MEANT_ASSIGNMENT = /^[ \t]*(?:export |set |\$env:)?[ \t]*(MERIDIAN_\w+)/gim;

/**
 * Adds the file's variables to `env`, except those that are set there.
 * @throws SettingError if the file cannot be read, or would silently lose a `MERIDIAN_` variable
 */
export function loadDotenvFile(path: string, workingDirectory: string, env: Environment): void {
  let bytes: Buffer;
  try {
    bytes = readFileSync(resolve(workingDirectory, path));
  } catch (error) {
    throw new SettingError(path, describeReadError((error as NodeJS.ErrnoException).code));
  }
  const text = decodeText(path, bytes);
  const variables = parse(text);
  for (const [, name = ''] of text.matchAll(MEANT_ASSIGNMENT))
    if (!Object.hasOwn(variables, name)) throw new SettingError(path, `write the line of ${name} as NAME=value`);
  if (variables.NODE_EXTRA_CA_CERTS && !env.NODE_EXTRA_CA_CERTS)
    trustCertificates(resolve(workingDirectory, variables.NODE_EXTRA_CA_CERTS));
  for (const [name, value] of Object.entries(variables)) env[name] ||= value;
}

/** The `MERIDIAN_` variables that `.env` in the working directory would add to `env`. */
export function ignoredDotenvVariables(workingDirectory: string, env: Readonly<Environment>): readonly string[] {
  const text = orUndefined(() => decodeText('.env', readFileSync(join(workingDirectory, '.env'))));
  const variables = Object.entries(parse(text ?? ''));
  return variables.filter(([name, value]) => name.startsWith('MERIDIAN_') && value && !env[name]).map(([name]) => name);
}

/** Node reads `NODE_EXTRA_CA_CERTS` only when it starts, so setting the variable later has no effect. */
function trustCertificates(path: string): void {
  const pem = readConfiguredText(path, 'NODE_EXTRA_CA_CERTS names this file, but there is no such file');
  if (!orUndefined(() => new X509Certificate(pem)))
    throw new SettingError(path, 'expected CA certificates in PEM format, for NODE_EXTRA_CA_CERTS');
  setDefaultCACertificates([...getCACertificates(), pem]);
}
