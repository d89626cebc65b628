// The Redis transaction commands (`MULTI`, `EXEC`, `DISCARD`, `WATCH`, `UNWATCH`), and the queueing of commands in a transaction.
// A command's *work* is its keys and the function that runs it. Work wrapped in `exclusiveWork` runs while no other
// command of its connection does. A command's `keyPositions` are as in Redis: a `first` of 0 means no keys.

import { type Coroutine, toCoroutine } from '@meridian/core/base/coroutine';
import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import type { Verb } from '@meridian/core/cluster/access/grants';
import { TRANSACTION_KEYS_MAX } from '@meridian/core/consensus/transactions/transaction';
import type { Client, MultiTransaction, WatchState } from '../client.ts';
import { type CommandWork, exclusiveWork, fixedReplyWork, runConcurrently } from '../execution/work.ts';
import { versionOf } from '../execution/working-copies.ts';
import type { Keyspace } from '../keyspace.ts';
import { LARGE_BYTES } from '../limits.ts';
import { bytesOfCommand, tooLarge } from '../protocol/parser.ts';
import { OK, RedisError, type Reply, rejection, StatusReply, unsupported } from '../protocol/replies.ts';
import { decodeUtf8Binary, detachedCopy, parseKey } from '../protocol/values.ts';
import { type Command, type Commands, keylessCommand, multiKeyCommand, quoted } from './command.ts';
import { planExec } from './exec.ts';

const QUEUED = new StatusReply('QUEUED');
const REPLY_QUEUED = fixedReplyWork(QUEUED);
/** Commands that run immediately inside `MULTI`, without waiting for `EXEC`. */
const RUN_IMMEDIATELY: ReadonlySet<string> = new Set(['exec', 'discard', 'multi', 'watch', 'quit', 'reset']);
/** These commands would change the namespace, the protocol or the kind of replies in the middle of a transaction. */
const NEVER_QUEUED: ReadonlySet<string> = new Set(
  'auth hello select subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe'.split(' '),
);

/** The write commands that need a permission other than `write` on their first key. */
const FIRST_KEY_PERMISSIONS: ReadonlyMap<string, Verb> = new Map([
  ...['del', 'unlink', 'getdel'].map((name) => [name, 'delete'] as const),
  ...['getex', 'rename', 'renamenx', 'copy'].map((name) => [name, 'read'] as const),
]);

/** From this length on, V8 represents a substring as a slice that keeps the entire original string in memory. */
const SLICED_LENGTH_MIN = 13;
/** The approximate memory used by one command's work. */
const WORK_BYTES = 512;

const WATCH = multiKeyCommand('none', (keys, client) => {
  const [space, watched] = [client.keyspace(), client.watched as WatchState];
  return exclusiveWork(() => watch(client, space, watched, keys));
});

/** `workOf` plans a command that was queued. */
export function transactionCommands(
  workOf: (client: Client, command: readonly string[]) => CommandWork | Coroutine<CommandWork>,
): Commands {
  return {
    multi: keylessCommand(1, (_args, client) => {
      if (client.transaction) return fixedReplyWork(new RedisError('ERR MULTI calls can not be nested'));
      client.transaction = { commands: [], bytes: 0, keys: new Set(), isAborted: false, mayWrite: false };
      return fixedReplyWork(OK);
    }),
    exec: keylessCommand(1, function* (_args, client) {
      const { watched } = client;
      const { commands, bytes, mayWrite, isAborted } = endTransaction(client, 'EXEC');
      if (isAborted) throw new RedisError('EXECABORT Transaction discarded because of previous errors.');
      const planned: CommandWork[] = [];
      for (const command of commands) {
        try {
          planned.push(yield* toCoroutine(workOf(client, command)));
        } catch (thrown) {
          planned.push(fixedReplyWork(client.toErrorReply(thrown)));
        }
        yield;
      }
      const work = yield* planExec(client, { works: planned, watched, mayWrite });
      return { ...work, bytes: bytes + WORK_BYTES * planned.length };
    }),
    discard: keylessCommand(1, (_args, client) => {
      endTransaction(client, 'DISCARD');
      return fixedReplyWork(OK);
    }),
    watch: {
      ...WATCH,
      plan: (args, client) => {
        if (client.transaction) return fixedReplyWork(new RedisError('ERR WATCH inside MULTI is not allowed'));
        // Count the `WATCH` as unconfirmed before an invalid key or a rate limit can reject it. `EXEC` then fails,
        // instead of running as if the keys were not watched.
        client.watched ??= { namespace: client.namespace, versions: new Map(), unconfirmedWatchCount: 0 };
        client.watched.unconfirmedWatchCount += 1;
        return WATCH.plan(args, client);
      },
    },
    unwatch: keylessCommand(1, (_args, client) => {
      client.watched = undefined;
      return fixedReplyWork(OK);
    }),
  };
}

/**
 * Adds a command to the transaction. Returns `undefined` for a command that runs immediately.
 * @throws RedisError
 */
export function queueInTransaction(
  client: Client,
  transaction: MultiTransaction,
  [name, definition]: readonly [string, Command],
  command: readonly string[],
): CommandWork | undefined {
  const { frontEnd } = client;
  if (RUN_IMMEDIATELY.has(name)) return undefined;
  if (NEVER_QUEUED.has(name))
    throw unsupported('not queued', `${quoted(name)} cannot be part of a transaction. Send it before MULTI.`);
  if (transaction.isAborted) return REPLY_QUEUED;
  checkFirstKeyPermission(client, [name, definition], command);
  const bytes = transaction.bytes + bytesOfCommand(command);
  const { argumentsMax } = frontEnd.limits;
  if (transaction.commands.length >= argumentsMax)
    throw rejection(
      'VALUE_TOO_LARGE',
      `A transaction may have at most ${argumentsMax} commands. Nothing was written. Split it into smaller transactions.`,
    );
  if (bytes > frontEnd.limits.commandBytesMax) throw tooLarge('A transaction', frontEnd.limits.commandBytesMax);
  checkKeys(definition, command);
  transaction.bytes = bytes;
  const words = command.map(copyIfSliced);
  transaction.commands.push(words);
  transaction.mayWrite ||= definition.effect === 'write';
  return exceedsKeyLimit(transaction, definition, words)
    ? exclusiveWork(() => rejectIfStrong(client, transaction))
    : REPLY_QUEUED;
}

/**
 * Validates keys at queue time. Redis accepts any key, so clients do not expect this error among the replies of
 * `EXEC`. Only a bounded number of keys is checked, because more would delay other clients.
 */
function checkKeys({ keyPositions: [first, last, step] }: Command, words: readonly string[]): void {
  if (first === 0) return;
  const end = Math.min(last < 0 ? words.length : last + 1, first + step * TRANSACTION_KEYS_MAX);
  for (let at = first; at < end; at += step) parseKey(words[at] as string);
}

/**
 * Rejects a command at queue time, as Redis does, if the client lacks the permission that the command
 * always needs on its first key. `EXEC` checks all permissions.
 * @throws FORBIDDEN
 */
function checkFirstKeyPermission(
  client: Client,
  [name, definition]: readonly [string, Command],
  words: readonly string[],
): void {
  if (definition.keyPositions[0] === 0 || definition.effect === 'none') return;
  const key = decodeUtf8Binary(words[definition.keyPositions[0]] as string);
  const verb = FIRST_KEY_PERMISSIONS.get(name) ?? (definition.effect === 'write' ? 'write' : 'read');
  if (key !== undefined) client.keyspace().checkAhead(verb, key);
}

/** Records a command's keys, and returns whether the transaction has just exceeded the key limit of a strong namespace. */
function exceedsKeyLimit({ keys }: MultiTransaction, definition: Command, words: readonly string[]): boolean {
  const [first, last, step] = definition.keyPositions;
  if (first === 0 || keys.size > TRANSACTION_KEYS_MAX) return false;
  const end = last < 0 ? words.length : last + 1;
  for (let at = first; at < end && keys.size <= TRANSACTION_KEYS_MAX; at += step) keys.add(words[at] as string);
  return keys.size > TRANSACTION_KEYS_MAX;
}

/**
 * Aborts a transaction that has too many keys, if its namespace is strong. This happens while commands are queued,
 * where clients expect it: phpredis hangs if the rejection comes only as the reply to `EXEC`.
 */
async function rejectIfStrong(client: Client, transaction: MultiTransaction): Promise<Reply> {
  // If the namespace cannot be found, `EXEC` reports that.
  const namespace = await client
    .keyspace()
    .namespace()
    .catch(() => undefined);
  if (namespace?.mode !== 'strong') return QUEUED;
  transaction.isAborted = true;
  throw rejection(
    'VALUE_TOO_LARGE',
    `In a strong namespace, a transaction may name at most ${TRANSACTION_KEYS_MAX} keys. Nothing was written. If the commands need not be atomic together, send smaller transactions, or a pipeline without MULTI.`,
  );
}

/**
 * Copies an argument that stays queued. A 20-byte argument may be a slice of a 64 KiB input string, and would keep all
 * of that in memory, uncounted. V8 copies the shortest slices itself, and large arguments are not copied.
 */
function copyIfSliced(word: string): string {
  return word.length < SLICED_LENGTH_MIN || word.length >= LARGE_BYTES ? word : detachedCopy(word);
}

/** A rejected command aborts its transaction. A rejected `EXEC` still ends the transaction, because the client considers it ended. */
export function abortTransactionIfOpen(client: Client, name: string): void {
  if (!client.transaction) return;
  client.transaction.isAborted = true;
  if (/^(?:exec|discard)$/i.test(name)) endTransaction(client, name);
}

function endTransaction(client: Client, commandName: string): MultiTransaction {
  const { transaction } = client;
  if (!transaction) throw new RedisError(`ERR ${commandName} without MULTI`);
  client.transaction = undefined;
  client.watched = undefined;
  return transaction;
}

async function watch(client: Client, space: Keyspace, watched: WatchState, keys: readonly string[]): Promise<Reply> {
  const { versions } = watched;
  if (watched.namespace !== space.name)
    throw unsupported(
      'watch',
      'The keys that are watched must all be in one database. Send UNWATCH before you watch keys in another database.',
    );
  const newKeys = [...new Set(keys)].filter((key) => !versions.has(key));
  if (versions.size + newKeys.length > STEP_KEYS_MAX)
    throw rejection(
      'VALUE_TOO_LARGE',
      `A connection may watch at most ${STEP_KEYS_MAX} keys. Watch fewer keys per transaction.`,
    );
  const recordVersionWork = (key: string): CommandWork => ({
    keys: [key],
    run: () => space.get(key, (found) => versions.set(key, versionOf(found)) && OK),
  });
  const failure = (await runConcurrently(client, newKeys.map(recordVersionWork))).find(
    (reply) => reply instanceof RedisError,
  );
  if (!failure) watched.unconfirmedWatchCount -= 1;
  return failure ?? OK;
}
