// The Redis connection commands, such as `AUTH`, `HELLO`, `SELECT` and `PING`. A command's first number is its arity,
// as in Redis: -2 means at least two words. Work wrapped in `exclusiveWork` runs while no other command of its
// connection does.

import { DATABASE_COUNT } from '@meridian/core/base/database-names';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import type { Client } from '../client.ts';
import { exclusiveWork, fixedReplyWork } from '../execution/work.ts';
import { hasCode, OK, RedisError, type Reply, rejection, StatusReply } from '../protocol/replies.ts';
import { detachedCopy } from '../protocol/values.ts';
import { type Command, type Commands, keylessCommand, quoted, syntaxError, wrongArity } from './command.ts';
import { REDIS_VERSION } from './info.ts';
import { parseInt64 } from './numbers.ts';
import { withSubcommands } from './unsupported.ts';

const PONG = new StatusReply('PONG');
/** Limited because a client name is kept for the connection's lifetime. */
const NAME_LENGTH_MAX = 256;

/** A command that needs no authentication. */
const publicCommand = (arity: number, work: Command['plan']): Command => ({
  ...keylessCommand(arity, work),
  isPublic: true,
});
/** Marks a command that may change the client's identity or database. */
const withKeyspaceChange = (command: Command): Command => ({ ...command, changesKeyspace: true });

export const CONNECTION_COMMANDS: Commands = {
  auth: withKeyspaceChange(
    publicCommand(-2, (args, client) => {
      if (args.length > 2) throw syntaxError();
      client.logIn(args.at(-2) ?? DEFAULT_NAMESPACE, args.at(-1) as string);
      return exclusiveWork(() => checkLogin(client).then(() => OK));
    }),
  ),
  hello: withKeyspaceChange(publicCommand(-1, hello)),
  select: withKeyspaceChange(
    keylessCommand(2, ([index = ''], client) => {
      const database = Number(parseInt64(index));
      if (database < 0 || database >= DATABASE_COUNT) throw new RedisError('ERR DB index is out of range');
      // Select the database even if its namespace cannot be created: some clients continue after the error,
      // and must not write to the previous database.
      client.select(database);
      return database === 0 ? fixedReplyWork(OK) : exclusiveWork(() => ensureDatabase(client));
    }),
  ),
  ping: keylessCommand(-1, ([text, ...more], client) => {
    if (more.length > 0) throw wrongArity('ping');
    return fixedReplyWork(client.isResp2Subscriber ? ['pong', text ?? ''] : (text ?? PONG));
  }),
  echo: keylessCommand(2, ([text = '']) => fixedReplyWork(text)),
  quit: publicCommand(-1, (_args, client) => {
    client.hasSentQuit = true;
    return fixedReplyWork(OK);
  }),
  reset: withKeyspaceChange(
    publicCommand(1, (_args, client) => {
      client.reset();
      return exclusiveWork(async () => {
        client.protocol = 2;
        await client.identify();
        return new StatusReply('RESET');
      });
    }),
  ),
  client: withSubcommands('client', {
    setname: ([name = ''], client) => {
      client.name = parseClientName(name);
      return OK;
    },
    getname: (_args, { name }) => name || null,
    id: (_args, { id }) => id,
    info: (_args, { id, name, database, user, protocol }) =>
      `id=${id} name=${name} db=${database} user=${user} resp=${protocol}\n`,
    setinfo: () => OK,
    'no-evict': () => OK,
    'no-touch': () => OK,
  }),
  readonly: keylessCommand(1, () => fixedReplyWork(OK)),
  readwrite: keylessCommand(1, () => fixedReplyWork(OK)),
};

function parseClientName(name: string): string {
  if (name.length > NAME_LENGTH_MAX)
    throw rejection('VALUE_TOO_LARGE', `The name of a client may have at most ${NAME_LENGTH_MAX} bytes.`);
  if (!/^[!-~]*$/.test(name))
    throw new RedisError('ERR Client names cannot contain spaces, newlines or special characters.');
  return detachedCopy(name);
}

/**
 * Verifies the client's token. It does not check whether the user's namespace exists: the first command on a key
 * reports that, if the client is permitted to know.
 */
async function checkLogin(client: Client): Promise<void> {
  await client.identify();
  try {
    client.keyspace();
  } catch (thrown) {
    if (!hasCode(thrown, 'UNAUTHENTICATED')) throw thrown;
    throw new RedisError(
      'WRONGPASS invalid username-password pair. The user is a namespace, and the password a valid token.',
    );
  }
}

function* hello([version, ...options]: readonly string[], client: Client) {
  const protocol =
    version === undefined
      ? client.protocol
      : Number(parseInt64(version, 'Protocol version is not an integer or out of range'));
  if (protocol !== 2 && protocol !== 3) throw new RedisError('NOPROTO unsupported protocol version');
  let { name } = client;
  let isLogin = false;
  for (let at = 0; at < options.length;) {
    const [option = '', first = '', second = ''] = options.slice(at, at + 3);
    // The option's number of words: `AUTH user token`, or `SETNAME name`.
    const length = { auth: 3, setname: 2 }[option.toLowerCase()];
    if (typeof length !== 'number' || at + length > options.length)
      throw new RedisError(`ERR Syntax error in HELLO option ${quoted(option)}`);
    if (length === 2) name = parseClientName(first);
    else client.logIn(first, second);
    isLogin ||= length === 3;
    at += length;
    yield;
  }
  return exclusiveWork(async () => {
    if (isLogin) await checkLogin(client);
    // Throws if the client is not logged in.
    else client.keyspace();
    Object.assign(client, { protocol, name });
    return new Map<string, Reply>([
      ['server', 'redis'],
      ['version', REDIS_VERSION],
      ['proto', protocol],
      ['id', client.id],
      ['mode', 'standalone'],
      ['role', 'master'],
      ['modules', []],
      ['meridian_version', client.frontEnd.version],
    ]);
  });
}

/** Checks the selected database, and creates it if it is missing. */
async function ensureDatabase(client: Client): Promise<Reply> {
  const { namespaces } = client.keyspace().service;
  try {
    await namespaces.findDatabase(client.namespace, client.options);
  } catch (thrown) {
    if (!hasCode(thrown, 'NAMESPACE_NOT_FOUND')) throw thrown;
    try {
      await namespaces.createDatabase(client.namespace, client.options);
    } catch (rejection) {
      // A client that may not create the namespace gets the original error: that it does not exist.
      throw hasCode(rejection, 'FORBIDDEN', 'UNAUTHENTICATED') ? thrown : rejection;
    }
  }
  return OK;
}
