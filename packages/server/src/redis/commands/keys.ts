// The Redis commands that apply to keys of any type, such as `DEL`, `EXISTS` and `TYPE`.

import { DELETE } from '@meridian/core/record/mutation';
import { type CommandWork, changing, type PlainCommand, reading, together } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { type Reply, StatusReply } from '../protocol/replies.ts';
import { type Command, type Commands, onKey, onKeys } from './command.ts';
import { MOVES } from './moves.ts';

const PLAIN_DELETE: PlainCommand = { action: () => DELETE, replyTo: ({ existed }) => Number(existed) };

const deleting = counting('delete', (space, key) => ({
  ...changing(
    space,
    key,
    (copy) => Number(copy.delete()),
    () => space.delete(key).then(Number),
    PLAIN_DELETE,
  ),
  deletes: true,
}));
const finding = counting('read', (space, key) => reading(space, key, ({ type }) => Number(type !== undefined)));

export const KEYS: Commands = {
  del: deleting,
  unlink: deleting,
  exists: finding,
  touch: finding,
  type: onKey('readonly', 2, (space, key) => reading(space, key, ({ type }) => new StatusReply(type ?? 'none'))),
  ...MOVES,
};

/** A command on any number of keys that replies with the number of keys found or deleted. */
function counting(verb: 'read' | 'delete', workOf: (space: Keyspace, key: string) => CommandWork): Command {
  const combine = (counts: readonly (Reply | boolean)[]): number => counts.filter(Boolean).length;
  return onKeys(verb === 'read' ? 'readonly' : 'write', (keys, client) => {
    const space = client.keyspace();
    if (keys.length === 1) return workOf(space, keys[0] as string);
    const deleteAll = (): Promise<Reply> =>
      space.writeAll([...new Set(keys)].map((key) => ({ key, action: DELETE }))).then(combine);
    const atOnce = verb === 'delete' ? deleteAll : undefined;
    return together(client, { verb, keys, workOf: (key) => workOf(space, key), combine, atOnce });
  });
}
