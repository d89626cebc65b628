// Command-line options that several commands share.

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Setting } from '../../config/settings.ts';
import { envVariableName, SETTINGS, type SettingName, toKebabCase } from '../../config/settings.ts';

/** Creates the flag for a setting. It has no Commander default, because the environment and meridian.yaml are consulted next. */
export function settingOption(setting: SettingName): Option {
  const { description, defaultText, placeholder }: Setting<unknown> = SETTINGS[setting];
  const isFlag = placeholder === 'BOOLEAN';
  const option = new Option(
    isFlag ? `--${toKebabCase(setting)}` : `--${toKebabCase(setting)} <${placeholder}>`,
    helpText(description),
  );
  const hints = [isFlag || defaultText === undefined ? undefined : `default: ${defaultText}`, envVariableName(setting)];
  option.description += ` (${hints.filter(Boolean).join('; ')})`;
  return option;
}

/** Converts a setting's description, which is a sentence, into option help text, which starts with a lowercase letter. */
function helpText(description: string): string {
  const [first = '', ...rest] = description.split('. ');
  const isAcronym = /^[A-Z]{2}/.test(first);
  return [isAcronym ? first : first.charAt(0).toLowerCase() + first.slice(1), ...rest].join('. ');
}

export function addSettings(command: Command, settings: readonly SettingName[]): Command {
  for (const setting of settings) command.addOption(settingOption(setting));
  return command;
}

/** Not `--env-file`, which Node takes for itself even after the script's name. `program` loads the file. */
export function dotenvOption(): Option {
  return new Option('--dotenv <FILE>', 'read environment variables from this file, such as .env').argParser(
    (path, earlier: string | undefined) => {
      if (earlier !== undefined) throw new InvalidArgumentError('Only one such file can be read.');
      return path;
    },
  );
}

/** The headings in `--help` of the options that many commands share. */
export const REQUEST_OPTIONS_HEADING = 'Request options:';
export const CONNECTION_OPTIONS_HEADING = 'Connection options:';

/** The settings for which node a command connects to, how it authenticates, and its timeout. */
const CONNECTION = ['endpoint', 'tokenFile', 'caFile', 'certificateFile', 'certificateKeyFile', 'timeoutMs'] as const;

function addSharedSettings(command: Command, ofRequest: readonly SettingName[] = []): Command {
  for (const setting of CONNECTION) command.addOption(settingOption(setting).helpGroup(CONNECTION_OPTIONS_HEADING));
  command.addOption(dotenvOption().helpGroup(CONNECTION_OPTIONS_HEADING));
  for (const setting of ofRequest) command.addOption(settingOption(setting).helpGroup(REQUEST_OPTIONS_HEADING));
  return command;
}

function requestOption(flags: string, description: string): Option {
  return new Option(flags, description).helpGroup(REQUEST_OPTIONS_HEADING);
}

export function addClientOptions(command: Command): Command {
  return addSharedSettings(command).option('--json', 'print data as JSON');
}

/** For commands that operate on keys. */
export function addKeyOptions(command: Command): Command {
  return addSessionOption(addSharedSettings(command, ['namespace', 'consistency']));
}

/** A transaction has no consistency option. */
export function addTransactionOptions(command: Command): Command {
  return addSessionOption(addSharedSettings(command, ['namespace']));
}

function addSessionOption(command: Command): Command {
  return command.addOption(
    requestOption(
      '--session <FILE>',
      "keep the session's token in FILE, so that later commands see what earlier ones wrote and read",
    ),
  );
}

export function addWatchOptions(command: Command): Command {
  return addSharedSettings(command, ['namespace']);
}

/** Adds `--receipt`. A receipt is the node's report of how it served a request. Batch responses have none. */
export function addReceiptOption(command: Command): Command {
  return command.addOption(
    requestOption(
      '--receipt',
      'print to stderr the serving node, the number of replicas that responded, and the latency',
    ),
  );
}

/** For commands that operate on one key at a time. */
export function addExplainOption(command: Command): Command {
  return addReceiptOption(command).addOption(
    requestOption('--explain', 'print to stderr a timeline of the nodes that the request waited for'),
  );
}

/** For commands that write one key. */
export function addWriteOptions(command: Command): Command {
  return addExplainOption(addKeyOptions(command))
    .addOption(
      requestOption('--if-match <TAG>', 'fail unless the value has this ETag; * matches any value (exit code 4)'),
    )
    .addOption(
      requestOption(
        '--idempotency-key <TEXT>',
        'an idempotency key: retries with the same TEXT within an hour are applied once',
      ),
    );
}

export function formatExamples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  $ ${line}`).join('\n')}`;
}
