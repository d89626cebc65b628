import { program } from '@meridian/server/cli/program';

export type Command = ReturnType<typeof program>;
type Argument = Command['registeredArguments'][number];

const DEFAULT_SIGN = ' = ';

/** The commands as they are today, to look at and not to run. */
export function commandsOfToday(): Command {
  return program({
    serve: () => Promise.reject(new Error('nothing is served here')),
    stdout: process.stdout,
    stderr: process.stderr,
    stdin: process.stdin,
    env: {},
    workingDirectory: '/nonexistent',
    version: '',
    selfCommand: [],
    signals: process,
    openBackup: () => Promise.reject(new Error('no backup')),
    lockFile: () => undefined,
  });
}

/** A command line in plain form: a line for each command with its arguments, and beneath it one for each flag. */
export function commandLineText(root: Command, path = ''): string {
  const options = root.options.map((option) => `  ${option.flags}${defaultText(option)}\n`).join('');
  const line = [path === '' ? root.name() : path, ...root.registeredArguments.map(argumentText)].join(' ');
  const children = root.commands.map((child) => {
    const names = [child.name(), ...child.aliases()].join('|');
    return commandLineText(child, path === '' ? names : `${path} ${names}`);
  });
  return [`${line}\n${options}`, ...children].join('');
}

function argumentText(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]${defaultText(argument)}`;
}

function defaultText({ defaultValue, negate }: { readonly defaultValue?: unknown; readonly negate?: boolean }): string {
  return defaultValue === undefined || negate ? '' : `${DEFAULT_SIGN}${JSON.stringify(defaultValue)}`;
}

/** One line for each thing of a released command line, in plain form, that `today` does not take in the same way. */
export function commandLineChanges(released: string, today: Command): readonly string[] {
  const changes: string[] = [];
  let path = '';
  let command: Command | undefined;
  for (const line of released.split('\n').filter((text) => text !== '')) {
    if (line.startsWith('  ')) {
      if (command) changes.push(...flagChanges(`meridian ${path}`, line.trim(), command));
      continue;
    }
    const [names = '', ...taken] = line.split(/ (?=[<[])/);
    path = names;
    command = names === today.name() ? today : commandAt(names.split(' '), today);
    if (command) changes.push(...argumentChanges(`meridian ${path}`, taken, command));
    else changes.push(`meridian ${names}: there is no such command`);
  }
  return changes;
}

/** `undefined` where a command of the path lacks one of its names. */
function commandAt(path: readonly string[], root: Command): Command | undefined {
  return path.reduce<Command | undefined>(
    (parent, names) =>
      parent?.commands.find((command) => {
        const known = [command.name(), ...command.aliases()];
        return names.split('|').every((name) => known.includes(name));
      }),
    root,
  );
}

function argumentChanges(named: string, taken: readonly string[], { registeredArguments: now }: Command): string[] {
  const changes: string[] = [];
  const leastBefore = taken.filter((text) => text.startsWith('<')).length;
  const least = now.filter(({ required }) => required).length;
  if (least > leastBefore) changes.push(`${named}: needs ${least} arguments, before ${leastBefore}`);
  const isOpen = now.some(({ variadic }) => variadic);
  const wasOpen = taken.some((text) => text.includes('...'));
  if (!isOpen && (wasOpen || now.length < taken.length))
    changes.push(`${named}: takes at most ${now.length} arguments, before ${wasOpen ? 'any number' : taken.length}`);
  for (const [at, text] of taken.entries()) {
    const [name, fallback] = text.split(DEFAULT_SIGN);
    const kept = JSON.stringify(now[at]?.defaultValue);
    if (fallback !== undefined && kept !== fallback)
      changes.push(`${named}: takes ${kept ?? 'nothing'} where ${name} is left out, before ${fallback}`);
  }
  return changes;
}

function flagChanges(command: string, text: string, { options }: Command): string[] {
  const [flags = '', fallback] = text.split(DEFAULT_SIGN);
  const [, short, long, value] = /^(?:(-\w), )?(--[a-z-]+)(?: ([<[]))?/.exec(flags) ?? [];
  const named = `${command} ${long}`;
  const now = options.find((option) => option.long === long);
  if (!now) return [`${named}: there is no such flag`];
  const changes: string[] = [];
  if (short !== undefined && now.short !== short) changes.push(`${named}: has no short form ${short}`);
  if (now.required && value !== '<') changes.push(`${named}: needs a value, which could be left out`);
  if (value !== undefined && !now.required && !now.optional) changes.push(`${named}: takes no value any more`);
  const kept = JSON.stringify(now.defaultValue);
  if (fallback !== undefined && kept !== fallback)
    changes.push(`${named}: is ${kept ?? 'not set'} where it is left out, before ${fallback}`);
  return changes;
}
