import type { Reserve } from '../budget.ts';
import { type Keyspace, unless } from '../keyspace.ts';
import { OK, RedisError, type Reply, Status } from '../replies.ts';
import { keyOf } from '../values.ts';
import { changing, reading, together, type Work } from '../work.ts';
import { type Command, type Commands, onKey, onKeys } from './command.ts';

const deleting = counting('delete', (space, key) =>
  changing(
    space,
    key,
    (slot) => Number(slot.delete()),
    () => space.delete(key).then(Number),
  ),
);
const finding = counting('read', (space, key) => reading(space, key, ({ type }) => Number(type !== undefined)));

export const KEYS: Commands = {
  del: deleting,
  unlink: deleting,
  exists: finding,
  touch: finding,
  type: onKey('readonly', 2, (space, key) => reading(space, key, ({ type }) => new Status(type ?? 'none'))),
  rename: {
    arity: 3,
    keys: [1, 2, 1],
    effect: 'write',
    work: (args, client) => {
      const [from, to] = args.map(keyOf) as [string, string];
      const space = client.keyspace();
      return { keys: [from, to], run: () => space.budget.withMemory((reserve) => rename(space, from, to, reserve)) };
    },
  },
};

/** A command on any number of keys, which answers for how many it was so. */
function counting(verb: 'read' | 'delete', workOf: (space: Keyspace, key: string) => Work): Command {
  return onKeys(verb === 'read' ? 'readonly' : 'write', (keys, client) => {
    const space = client.keyspace();
    if (keys.length === 1) return workOf(space, keys[0] as string);
    return together(
      client,
      verb,
      keys,
      (key) => workOf(space, key),
      (counts) => counts.filter(Boolean).length,
    );
  });
}

/** Writes the new key first, so that a failure loses nothing. What others write to the old one meanwhile stays. */
async function rename(space: Keyspace, from: string, to: string, reserve: Reserve): Promise<Reply> {
  if (from !== to) {
    space.checkAhead('write', to);
    space.checkAhead('delete', from);
  }
  const moved = await space.load(from, reserve, (slot, { context }) => {
    if (!slot.type) throw new RedisError('ERR no such key');
    return from === to ? undefined : { value: slot.value(), context };
  });
  if (!moved) return OK;
  await space.put(to, moved.value);
  await unless(space.delete(from, moved.context), 'CONDITION_FAILED');
  return OK;
}
