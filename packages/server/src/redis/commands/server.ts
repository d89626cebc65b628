// The Redis server commands, such as `INFO`, `TIME`, `CONFIG` and `COMMAND`. A command's number is its arity, as in
// Redis: -1 means at least one word.

import { mapWithPauses } from '@meridian/core/base/coroutine';
import { DATABASE_COUNT } from '@meridian/core/base/database-names';
import { checkKeyEventFlags, KEY_EVENT_FLAGS } from '../channels/key-events.ts';
import { fixedReplyWork } from '../execution/work.ts';
import { OK, type Reply, StatusReply } from '../protocol/replies.ts';
import { type Command, type Commands, keylessCommand, wrongArity } from './command.ts';
import { checkPattern, compileGlob } from './glob.ts';
import { formatInfoReply } from './info.ts';
import { rejectUnsupported, withSubcommands } from './unsupported.ts';

/** The Redis settings that clients query, with values that describe Meridian. */
const CONFIG: Readonly<Record<string, string>> = {
  appendfsync: 'always',
  appendonly: 'yes',
  databases: String(DATABASE_COUNT),
  maxmemory: '0',
  'maxmemory-policy': 'noeviction',
  'notify-keyspace-events': KEY_EVENT_FLAGS,
  save: '',
  timeout: '0',
};

/** `all` returns the commands that `COMMAND` describes. */
export function serverCommands(all: () => ReadonlyMap<string, Command>): Commands {
  let descriptions: ReadonlyMap<string, Reply> | undefined;
  // Cached, because a transaction can request the descriptions thousands of times.
  const descriptionsByName = (): ReadonlyMap<string, Reply> => {
    descriptions ??= new Map([...all()].map(([name, command]) => [name, descriptionOf(name, command)]));
    return descriptions;
  };
  const allDescriptions = (): Reply => [...descriptionsByName().values()];
  const command = withSubcommands('command', {
    count: () => all().size,
    docs: () => new Map(),
    info: (names) =>
      names.length === 0
        ? allDescriptions()
        : mapWithPauses(names, (name) => descriptionsByName().get(name.toLowerCase()) ?? null),
    list: () => [...all().keys()],
  });
  return {
    info: keylessCommand(-1, (sections, client) => fixedReplyWork(formatInfoReply(sections, client))),
    time: keylessCommand(1, (_args, client) => {
      const nowMs = client.keyspace().nowMs();
      return fixedReplyWork([String(Math.floor(nowMs / 1_000)), String((nowMs % 1_000) * 1_000)]);
    }),
    role: keylessCommand(1, () => fixedReplyWork(['master', 0, []])),
    config: withSubcommands('config', {
      *get(patterns) {
        const matchingNames = new Set<string>();
        for (const pattern of patterns) {
          for (const name of yield* compileGlob(checkPattern(pattern).toLowerCase()).filterMatching(
            Object.keys(CONFIG),
          ))
            matchingNames.add(name);
          yield;
        }
        return new Map(Object.entries(CONFIG).filter(([name]) => matchingNames.has(name)));
      },
      set: ([name = '', flags, ...more], client) => {
        if (flags === undefined) throw wrongArity('config|set');
        if (name.toLowerCase() !== 'notify-keyspace-events' || more.length > 0)
          throw rejectUnsupported(client, 'config', 'only notify-keyspace-events can be set', 'CONFIG SET');
        checkKeyEventFlags(flags);
        return OK;
      },
    }),
    module: withSubcommands('module', { list: () => [] }),
    command: {
      ...command,
      arity: -1,
      plan: (args, client) => (args.length === 0 ? fixedReplyWork(allDescriptions()) : command.plan(args, client)),
    },
  };
}

function descriptionOf(name: string, { arity, effect, keyPositions }: Command): Reply {
  return [name, arity, effect === 'none' ? [] : [new StatusReply(effect)], ...keyPositions, [], [], [], []];
}
