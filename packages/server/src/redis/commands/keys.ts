// The Redis commands that apply to keys of any type, such as `DEL`, `EXISTS` and `TYPE`. `reading` and `changing` run a
// function on an in-memory `copy` of the key, whose `type` is `undefined` if the key does not exist. They return the
// command's *work*: its keys, and the functions that run it.

import { DELETE } from '@meridian/core/record/mutation';
import { type CommandWork, changing, type PlainCommand, reading, together } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { type Reply, StatusReply } from '../protocol/replies.ts';
import { type Command, type Commands, onKey, onKeys } from './command.ts';
import { MOVES } from './moves.ts';

/** `DEL` as a single node operation, which needs no copy of the key. */
const PLAIN_DELETE: PlainCommand = { action: () => DELETE, replyTo: ({ existed }) => Number(existed) };

/** The three ways to delete a key: on a copy in a transaction or script, by itself, and in a pipelined batch. */
const deleteCommand = keyCountingCommand('delete', (keyspace, key) => ({
  ...changing(
    keyspace,
    key,
    (copy) => Number(copy.delete()),
    () => keyspace.delete(key).then(Number),
    PLAIN_DELETE,
  ),
  deletes: true,
}));
const existsCommand = keyCountingCommand('read', (keyspace, key) =>
  reading(keyspace, key, ({ type }) => Number(type !== undefined)),
);

export const KEYS: Commands = {
  del: deleteCommand,
  unlink: deleteCommand,
  exists: existsCommand,
  touch: existsCommand,
  type: onKey('readonly', 2, (keyspace, key) => reading(keyspace, key, ({ type }) => new StatusReply(type ?? 'none'))),
  ...MOVES,
};

/** A command on any number of keys that replies with the number of keys found or deleted. */
function keyCountingCommand(
  verb: 'read' | 'delete',
  workOf: (keyspace: Keyspace, key: string) => CommandWork,
): Command {
  const combine = (counts: readonly (Reply | boolean)[]): number => counts.filter(Boolean).length;
  return onKeys(verb === 'read' ? 'readonly' : 'write', (keys, client) => {
    const keyspace = client.keyspace();
    if (keys.length === 1) return workOf(keyspace, keys[0] as string);
    const deleteAll = (): Promise<Reply> =>
      keyspace.writeAll([...new Set(keys)].map((key) => ({ key, action: DELETE }))).then(combine);
    const atOnce = verb === 'delete' ? deleteAll : undefined;
    // Runs the work of each key, and combines the replies. `atOnce` is a shortcut that deletes all keys in one call.
    return together(client, { verb, keys, workOf: (key) => workOf(keyspace, key), combine, atOnce });
  });
}
