// The Redis commands that apply to keys of any type, such as `DEL`, `EXISTS` and `TYPE`. `reading` and `changing` run a
// function on an in-memory `copy` of the key, whose `type` is `undefined` if the key does not exist.

import { DELETE } from '@meridian/core/record/mutation';
import { type CommandWork, changing, type PlainCommand, reading, together } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { type Reply, StatusReply } from '../protocol/replies.ts';
import { type Command, type Commands, onKey, onKeys } from './command.ts';
import { MOVES } from './moves.ts';

/** `DEL` as a single node operation, which needs no copy of the key. */
const PLAIN_DELETE: PlainCommand = { action: () => DELETE, replyTo: ({ existed }) => Number(existed) };

const deleteCommand = keyCountingCommand('delete', (space, key) => ({
  ...changing(
    space,
    key,
    (copy) => Number(copy.delete()),
    () => space.delete(key).then(Number),
    PLAIN_DELETE,
  ),
  deletes: true,
}));
const existsCommand = keyCountingCommand('read', (space, key) =>
  reading(space, key, ({ type }) => Number(type !== undefined)),
);

export const KEYS: Commands = {
  del: deleteCommand,
  unlink: deleteCommand,
  exists: existsCommand,
  touch: existsCommand,
  type: onKey('readonly', 2, (space, key) => reading(space, key, ({ type }) => new StatusReply(type ?? 'none'))),
  ...MOVES,
};

/** A command on any number of keys that replies with the number of keys found or deleted. */
function keyCountingCommand(verb: 'read' | 'delete', workOf: (space: Keyspace, key: string) => CommandWork): Command {
  const combine = (counts: readonly (Reply | boolean)[]): number => counts.filter(Boolean).length;
  return onKeys(verb === 'read' ? 'readonly' : 'write', (keys, client) => {
    const space = client.keyspace();
    if (keys.length === 1) return workOf(space, keys[0] as string);
    const deleteAll = (): Promise<Reply> =>
      space.writeAll([...new Set(keys)].map((key) => ({ key, action: DELETE }))).then(combine);
    const atOnce = verb === 'delete' ? deleteAll : undefined;
    // Runs the work of each key, and combines the replies. `atOnce` is a shortcut that deletes all keys in one call.
    return together(client, { verb, keys, workOf: (key) => workOf(space, key), combine, atOnce });
  });
}
