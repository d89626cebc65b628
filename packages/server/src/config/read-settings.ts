import { readFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { didYouMeanSuffix, findClosestWord } from '@meridian/core/base/nearest';
import { decodeText } from './decode-text.ts';
import { describeReadError } from './read-file.ts';
import { SettingError } from './setting-error.ts';
import {
  envVariableName,
  SETTING_NAMES,
  SETTINGS,
  type SettingName,
  type Settings,
  settingFlagName,
  toKebabCase,
} from './settings.ts';
import { parseYaml } from './yaml-text.ts';

export interface SettingSources {
  /** The command-line flags, keyed by setting. `undefined` if a flag was not given. */
  readonly flags: Readonly<Partial<Record<SettingName, unknown>>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The directory in which to look for `meridian.yaml`. */
  readonly workingDirectory: string;
}

/** The environment variable that specifies a different settings file. */
const CONFIG_VARIABLE = 'MERIDIAN_CONFIG';
/**
 * The environment variable that holds a token. There is no flag for it, because other users of a machine can see the
 * flags of a process.
 */
export const TOKEN_VARIABLE = 'MERIDIAN_TOKEN';
/** The `MERIDIAN_` environment variables that are not settings. */
export const NON_SETTING_VARIABLES: readonly string[] = [CONFIG_VARIABLE, TOKEN_VARIABLE];
const CONFIG_FILE = 'meridian.yaml';
const PREFIX = 'MERIDIAN_';
/**
 * An unknown `MERIDIAN_` variable is reported as a typo if it differs from a known one by at most one edit per this
 * many letters. Otherwise it is assumed to belong to another program, and is ignored.
 */
const LETTERS_PER_TYPO = 8;

interface Source {
  /** The flag, variable or file entry, for error messages. */
  readonly where: string;
  /** The unparsed value, or `undefined` if this source does not set it. */
  readonly given: unknown;
}

/**
 * Reads each setting from its flag, or else its environment variable, meridian.yaml or its default.
 * @throws SettingError with a one-line message, for an unknown variable or key, or an invalid value
 */
export function readSettings<Name extends SettingName>(
  settingNames: readonly Name[],
  sources: SettingSources,
): Settings<Name> {
  const env = withoutServiceLinks(sources.env);
  checkVariables(env);
  const file = readSettingsFile(sources);
  const values = settingNames.map((setting) => {
    const source = [
      { where: settingFlagName(setting), given: sources.flags[setting] },
      { where: envVariableName(setting), given: env[envVariableName(setting)] || undefined },
      { where: `${file.path}: ${toKebabCase(setting)}`, given: file.values[toKebabCase(setting)] },
      { where: 'default', given: (SETTINGS[setting] as { defaultText?: string }).defaultText },
    ].find(({ given }) => given !== undefined);
    return [setting, source && parse(setting, source)] as const;
  });
  return Object.fromEntries(values) as Settings<Name>;
}

function parse(setting: SettingName, source: Source): unknown {
  const text = Array.isArray(source.given) ? source.given.join(',') : String(source.given);
  const { kind } = SETTINGS[setting];
  const value = kind.parse(text);
  if (value === undefined) throw new SettingError(source.where, `expected ${kind.expected}, found '${text}'`);
  return value;
}

/**
 * Kubernetes gives each pod variables for all Services of its namespace. Those of a Service named `meridian-east` are
 * `MERIDIAN_EAST_PORT=tcp://10.0.0.1:8001`, `MERIDIAN_EAST_SERVICE_HOST`, `MERIDIAN_EAST_PORT_8001_TCP_ADDR` and so on.
 */
function withoutServiceLinks(env: SettingSources['env']): SettingSources['env'] {
  const isLink = (name: string, value = ''): boolean =>
    /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_[A-Z]+)?$/.test(name) ||
    (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value));
  return Object.fromEntries(Object.entries(env).filter(([name, value]) => !isLink(name, value)));
}

function checkVariables(env: SettingSources['env']): void {
  const knownNames = [...SETTING_NAMES.map(envVariableName), ...NON_SETTING_VARIABLES].map((name) =>
    name.slice(PREFIX.length),
  );
  for (const [variable, value] of Object.entries(env)) {
    if (!variable.startsWith(PREFIX) || value === undefined) continue;
    const name = variable.slice(PREFIX.length);
    if (knownNames.includes(name)) continue;
    // Other programs can use the prefix too, so only a likely misspelling is an error.
    const suggestion = findClosestWord(name, knownNames, Math.ceil(name.length / LETTERS_PER_TYPO));
    if (suggestion === undefined) continue;
    throw new SettingError(variable, `there is no such setting, did you mean '${PREFIX}${suggestion}'?`);
  }
}

interface SettingsFile {
  readonly path: string;
  readonly values: Readonly<Record<string, unknown>>;
}

function readSettingsFile({ env, workingDirectory: directory }: SettingSources): SettingsFile {
  const configuredPath = env[CONFIG_VARIABLE] || undefined;
  const path = configuredPath ?? CONFIG_FILE;
  const text = readText(isAbsolute(path) ? path : join(directory, path), path, configuredPath !== undefined);
  if (text === undefined) return { path, values: {} };
  const values = parseYaml(path, text) ?? {};
  if (typeof values !== 'object' || Array.isArray(values))
    throw new SettingError(path, 'expected a mapping of settings');
  checkKeys(path, values as Record<string, unknown>);
  return { path, values: values as Record<string, unknown> };
}

function checkKeys(path: string, values: Readonly<Record<string, unknown>>): void {
  const knownNames = SETTING_NAMES.map(toKebabCase);
  for (const [key, value] of Object.entries(values)) {
    const where = `${path}: ${key}`;
    const setting = SETTING_NAMES.find((name) => toKebabCase(name) === key);
    if (!setting) throw new SettingError(where, `there is no such setting${didYouMeanSuffix(key, knownNames)}`);
    const isList = Array.isArray(value) && value.every((item) => typeof item === 'string');
    if (value === null || (typeof value === 'object' && !isList)) {
      throw new SettingError(where, `expected ${SETTINGS[setting].kind.expected}`);
    }
    parse(setting, { where, given: value });
  }
}

function readText(path: string, displayPath: string, mustExist: boolean): string | undefined {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === 'ENOENT' && !mustExist) return undefined;
    throw new SettingError(displayPath, code === 'ENOENT' ? 'there is no such settings file' : describeReadError(code));
  }
  return decodeText(displayPath, bytes);
}
