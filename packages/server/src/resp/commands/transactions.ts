import type { Client, Transaction } from '../client.ts';
import type { Keyspace } from '../keyspace.ts';
import { ARGUMENT_BYTES, tooLarge } from '../parser.ts';
import { NO_LIST, OK, RedisError, type Reply, Status } from '../replies.ts';
import type { Slot } from '../slot.ts';
import { keyOf } from '../values.ts';
import { ALONE, alone, answering, attempt, bytesOf, runAll, type Work } from '../work.ts';
import { type Commands, onKeys, quoted, withoutKey } from './command.ts';

const QUEUED = new Status('QUEUED');
/** They do not wait for `EXEC`. */
const AT_ONCE: ReadonlySet<string> = new Set(['exec', 'discard', 'multi', 'watch', 'quit', 'reset']);
/** They would change the namespace or the protocol in the middle of a transaction. */
const NEVER_QUEUED: ReadonlySet<string> = new Set(['auth', 'hello', 'select']);

/** `workOf` plans a command that was queued. */
export function transactions(workOf: (client: Client, command: readonly string[]) => Work): Commands {
  return {
    multi: withoutKey(1, (_args, client) => {
      if (client.transaction) return answering(new RedisError('ERR MULTI calls can not be nested'));
      client.transaction = { commands: [], bytes: 0, isAborted: false };
      return answering(OK);
    }),
    exec: withoutKey(1, (_args, client) => {
      const { watched } = client;
      const { commands, isAborted } = ended(client, 'EXEC');
      if (isAborted) throw new RedisError('EXECABORT Transaction discarded because of previous errors.');
      const planned = commands.map((command) => {
        try {
          return workOf(client, command);
        } catch (thrown) {
          return answering(client.failed(thrown));
        }
      });
      return executing(client, planned, watched);
    }),
    discard: withoutKey(1, (_args, client) => {
      ended(client, 'DISCARD');
      return answering(OK);
    }),
    watch: onKeys('none', (keys, client) => {
      if (client.transaction) return answering(new RedisError('ERR WATCH inside MULTI is not allowed'));
      const [space, named] = [client.keyspace(), keys.map(keyOf)];
      return alone(() => watch(client, space, named));
    }),
    unwatch: withoutKey(1, (_args, client) => {
      client.watched = undefined;
      return answering(OK);
    }),
  };
}

/** Adds a command to the transaction. `undefined` if it is one that runs at once. @throws RedisError */
export function queued(
  { door }: Client,
  transaction: Transaction,
  name: string,
  command: readonly string[],
): Reply | undefined {
  if (AT_ONCE.has(name)) return undefined;
  if (NEVER_QUEUED.has(name))
    throw new RedisError(`ERR ${quoted(name)} cannot be part of a transaction. Send it before MULTI.`);
  if (transaction.isAborted) return QUEUED;
  const bytes = transaction.bytes + bytesOf(command) + ARGUMENT_BYTES * command.length;
  if (bytes > door.limits.commandBytesMax) throw tooLarge('A transaction', door.limits.commandBytesMax);
  transaction.bytes = bytes;
  transaction.commands.push(command);
  return QUEUED;
}

/** A refused command spoils its transaction. A refused `EXEC` still ends it, because the client takes it as ended. */
export function onRefused(client: Client, name: string): void {
  if (!client.transaction) return;
  client.transaction.isAborted = true;
  if (/^(?:exec|discard)$/i.test(name)) ended(client, name);
}

function ended(client: Client, by: string): Transaction {
  const { transaction } = client;
  if (!transaction) throw new RedisError(`ERR ${by} without MULTI`);
  client.transaction = undefined;
  client.watched = undefined;
  return transaction;
}

async function watch(client: Client, space: Keyspace, keys: readonly string[]): Promise<Reply> {
  const key = keys[0] as string;
  const before = client.watched;
  // Unless this succeeds, EXEC must not run as if nothing were watched.
  client.watched = { namespace: space.name, key, version: undefined };
  await space.ensureStrong('WATCH');
  if (keys.some((other) => other !== key) || (before && (before.key !== key || before.namespace !== space.name)))
    throw new RedisError('ERR WATCH takes one key, because Meridian has no transactions over several keys.');
  client.watched = before ?? { namespace: space.name, key, version: (await space.get(key)).head.version };
  return OK;
}

/** In an eventual namespace the commands run as those of a pipeline. In a strong one they make one change of one key. */
function executing(client: Client, works: readonly Work[], watched: Client['watched']): Work {
  const space = client.keyspace();
  const named = [...works.flatMap(({ keys }) => (keys === ALONE ? [] : keys)), ...(watched ? [watched.key] : [])];
  const run = async (): Promise<Reply> => {
    const [key] = named;
    if (watched && (watched.version === undefined || watched.namespace !== space.name))
      throw new RedisError('EXECABORT Transaction discarded, because WATCH has failed, or was for another database.');
    if (key === undefined || (await space.namespace()).mode !== 'strong') return runAll(client, works);
    if (named.some((other) => other !== key) || works.some(({ onSlot }) => !onSlot))
      throw new RedisError(
        'EXECABORT Transaction discarded: in a strong namespace, all its commands must be on one key. For several keys, send a pipeline without MULTI.',
      );
    const runOn = (slot: Slot): Reply =>
      works.map(({ keys, onSlot }) => attempt(client, { keys, run: () => onSlot?.(slot) ?? null }) as Reply);
    return space.update(key, (slot, { version }) => (watched && watched.version !== version ? NO_LIST : runOn(slot)));
  };
  return { keys: works.some(({ keys }) => keys === ALONE) ? ALONE : named, run };
}
