// Reads environment variables from a `.env` file.

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { parse } from 'dotenv';
import { describeReadError } from './read-file.ts';
import { SettingError } from './setting-error.ts';

type Environment = Record<string, string | undefined>;

/** A line that is meant to set one of our variables, also in the syntax of a Windows shell. */
const MEANT_ASSIGNMENT = /^[ \t]*(?:export |set |\$env:)?[ \t]*(MERIDIAN_\w+)/gim;

/**
 * Adds the file's variables to `env`, except those that are set there.
 * @throws SettingError if the file cannot be read, or would silently lose a `MERIDIAN_` variable
 */
export function loadDotenvFile(path: string, workingDirectory: string, env: Environment): void {
  let text: string;
  try {
    text = readText(resolve(workingDirectory, path));
  } catch (error) {
    throw new SettingError(path, describeReadError((error as NodeJS.ErrnoException).code));
  }
  const variables = parse(text);
  for (const [, name = ''] of text.matchAll(MEANT_ASSIGNMENT))
    if (!Object.hasOwn(variables, name)) throw new SettingError(path, `write the line of ${name} as NAME=value`);
  for (const [name, value] of Object.entries(variables)) env[name] ||= value;
}

/** The `MERIDIAN_` variables that `.env` in the working directory would add to `env`. */
export function ignoredDotenvVariables(workingDirectory: string, env: Readonly<Environment>): readonly string[] {
  const variables = Object.entries(parse(orUndefined(() => readText(join(workingDirectory, '.env'))) ?? ''));
  return variables.filter(([name, value]) => name.startsWith('MERIDIAN_') && value && !env[name]).map(([name]) => name);
}

/** Windows PowerShell writes UTF-16. The decoder removes a byte order mark. */
function readText(path: string): string {
  const bytes = readFileSync(path);
  if (bytes[0] === 0xfe && bytes.length % 2 === 0) bytes.swap16();
  return new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes);
}
