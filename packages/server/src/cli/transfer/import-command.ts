// Builds the `meridian import` command lines that are suggested in messages.

import { quoteForShell } from '../output/printable.ts';

type ValuesByName = Readonly<Record<string, unknown>>;

/** The flags that determine the import's destination, each with its environment variable. */
const DESTINATION_FLAGS = { endpoint: 'MERIDIAN_ENDPOINT', namespace: 'MERIDIAN_NAMESPACE' } as const;
const OTHER_FLAGS = [
  ...[
    'prefix',
    'key',
    'value',
    'ttlAttribute',
    'lastWins',
    'consistency',
    'timeoutMs',
    'session',
    'inFlight',
    'ifAbsent',
  ],
  ...['tokenFile', 'caFile', 'certificateFile', 'certificateKeyFile'],
];

/**
 * The flags that make a suggested command import to the same destination as this command, each with a leading
 * space. A command that the user pastes must not write to the namespace `default` instead. Environment variables
 * therefore become flags, because they may have been set for one command only.
 */
export function flagsText(flags: object, env: ValuesByName): string {
  const flagValues = flags as ValuesByName;
  const destinationFlags = Object.entries(DESTINATION_FLAGS).map(([name, variable]) =>
    flagText(name, flagValues[name] ?? (env[variable] || undefined)),
  );
  return [...destinationFlags, ...OTHER_FLAGS.map((name) => flagText(name, flagValues[name]))].join('');
}

/** Formats a flag for a command line, with a leading space. `name` is in camel case. Empty if the flag is not set. */
export function flagText(name: string, value: unknown): string {
  const flag = ` --${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  if (Array.isArray(value)) return value.map((one) => flagText(name, one)).join('');
  if (typeof value === 'string') return `${flag} ${quoteForShell(value)}`;
  return value === true ? flag : '';
}
