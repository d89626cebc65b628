import { type Keyspace, unless } from '../keyspace.ts';
import { OK, RedisError, type Reply, Status } from '../replies.ts';
import { keyOf } from '../values.ts';
import { changing, reading, together, type Work } from '../work.ts';
import { type Command, type Commands, onKey, onKeys } from './command.ts';

const deleting = counting('write', (space, key) =>
  changing(
    space,
    key,
    (slot) => Number(slot.delete()),
    () => space.delete(key).then(Number),
  ),
);
const finding = counting('readonly', (space, key) => reading(space, key, ({ type }) => Number(type !== undefined)));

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
      return { keys: [from, to], run: () => rename(space, from, to) };
    },
  },
};

/** A command on any number of keys, which answers for how many it was so. */
function counting(effect: Command['effect'], workOf: (space: Keyspace, key: string) => Work): Command {
  return onKeys(effect, (keys, client) => {
    const parts = keys.map((key) => workOf(client.keyspace(), keyOf(key)));
    return parts.length === 1 ? (parts[0] as Work) : together(client, parts, (counts) => counts.filter(Boolean).length);
  });
}

/** Writes the new key first, so that a failure loses nothing. What others write to the old one meanwhile stays. */
async function rename(space: Keyspace, from: string, to: string): Promise<Reply> {
  const { slot, head } = await space.load(from);
  if (!slot.type) throw new RedisError('ERR no such key');
  if (from === to) return OK;
  await space.put(to, slot.value());
  await unless(space.delete(from, head.context), 'CONDITION_FAILED');
  return OK;
}
