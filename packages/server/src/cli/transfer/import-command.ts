import { shellWord } from '../output/printable.ts';

/** Ends advice that converts a file and imports the result. `withFlags` adds the user's flags to it. */
export const INTO_IMPORT = '| meridian import';

type Given = Readonly<Record<string, unknown>>;

/** What says where rows go, with the variable that may say it in place of the flag. */
const DESTINATION_FLAGS = { endpoint: 'MERIDIAN_ENDPOINT', namespace: 'MERIDIAN_NAMESPACE' } as const;
const FOR_ANY_FILE = [
  ...['prefix', 'key', 'value', 'consistency', 'timeoutMs', 'session', 'inFlight'],
  ...['tokenFile', 'caFile', 'certificateFile', 'certificateKeyFile'],
];
/** These describe the file that the user has named. */
const FOR_THIS_FILE = ['encoding', 'separator', 'detectTypes', 'errors'];

/**
 * The flags with which another command imports to the same place as this one, each with a space before it. A command that the user pastes
 * must not write to the namespace `default` instead. That is why variables become flags: they may have been set for one command only.
 */
export function flagsText(flags: object, env: Given, file: 'same file' | 'another file'): string {
  const given = flags as Given;
  const place = Object.entries(DESTINATION_FLAGS).map(([name, variable]) =>
    flagText(name, given[name] ?? (env[variable] || undefined)),
  );
  const others = [...FOR_ANY_FILE, ...(file === 'same file' ? FOR_THIS_FILE : [])];
  return [...place, ...others.map((name) => flagText(name, given[name]))].join('');
}

/** A flag as a command line has it, with a space before it. `name` is in camel case. Empty if the flag is not set. */
export function flagText(name: string, value: unknown): string {
  const flag = ` --${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
  if (typeof value === 'string') return `${flag} ${shellWord(value)}`;
  return value === true ? flag : '';
}

/** Completes the command in a message, if it has one. */
export function withFlags(message: string, flags: string): string {
  const at = message.lastIndexOf(INTO_IMPORT) + INTO_IMPORT.length;
  return message.includes(INTO_IMPORT) ? message.slice(0, at) + flags + message.slice(at) : message;
}
