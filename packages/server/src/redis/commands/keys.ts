// The Redis commands that apply to keys of any type, such as `DEL`, `EXISTS` and `TYPE`. `readKeyWork` and
// `updateKeyWork` run a function on an in-memory `copy` of the key, whose `type` is `undefined` if the key does not
// exist. They return the command's *work*: its keys, and the functions that run it.

import { DELETE } from '@meridian/core/record/mutation';
import { type CommandWork, multiKeyWork, type PlainCommand, readKeyWork, updateKeyWork } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { type Reply, StatusReply } from '../protocol/replies.ts';
import { type Command, type Commands, multiKeyCommand, singleKeyCommand } from './command.ts';
import { RENAME_AND_COPY_COMMANDS } from './moves.ts';

/** `DEL` as a single node operation, which needs no copy of the key. */
const PLAIN_DELETE: PlainCommand = { action: () => DELETE, replyTo: ({ existed }) => Number(existed) };

/** The three ways to delete a key: on a copy in a transaction or script, by itself, and in a pipelined batch. */
const deleteCommand = keyCountingCommand('delete', (keyspace, key) => ({
  ...updateKeyWork(
    keyspace,
    key,
    (copy) => Number(copy.delete()),
    () => keyspace.delete(key).then(Number),
    PLAIN_DELETE,
  ),
  onlyDeletes: true,
}));
const existsCommand = keyCountingCommand('read', (keyspace, key) =>
  readKeyWork(keyspace, key, ({ type }) => Number(type !== undefined)),
);

export const KEY_COMMANDS: Commands = {
  del: deleteCommand,
  unlink: deleteCommand,
  exists: existsCommand,
  touch: existsCommand,
  type: singleKeyCommand('readonly', 2, (keyspace, key) =>
    readKeyWork(keyspace, key, ({ type }) => new StatusReply(type ?? 'none')),
  ),
  ...RENAME_AND_COPY_COMMANDS,
};

/** A command on any number of keys that replies with the number of keys found or deleted. */
function keyCountingCommand(
  verb: 'read' | 'delete',
  workOf: (keyspace: Keyspace, key: string) => CommandWork,
): Command {
  const combine = (counts: readonly (Reply | boolean)[]): number => counts.filter(Boolean).length;
  return multiKeyCommand(verb === 'read' ? 'readonly' : 'write', (keys, client) => {
    const keyspace = client.keyspace();
    if (keys.length === 1) return workOf(keyspace, keys[0] as string);
    const deleteAll = (): Promise<Reply> =>
      keyspace.writeAll([...new Set(keys)].map((key) => ({ key, action: DELETE }))).then(combine);
    const runAtomically = verb === 'delete' ? deleteAll : undefined;
    // Runs the work of each key, and combines the replies. `runAtomically` is a shortcut that deletes all keys in one
    // call.
    return multiKeyWork(client, { verb, keys, workOf: (key) => workOf(keyspace, key), combine, runAtomically });
  });
}
