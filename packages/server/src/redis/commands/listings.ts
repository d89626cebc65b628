// The Redis commands that iterate over a database: `SCAN`, `KEYS`, `DBSIZE`, `FLUSHDB` and `FLUSHALL`. A command's
// first number is its arity, as in Redis. Work wrapped in `exclusiveWork` runs while no other command of its connection
// does.

import { randomInt } from 'node:crypto';
import { adoptionCommand, parseDatabaseName } from '@meridian/core/base/database-names';
import type { ListItem } from '../../node/service/key-values.ts';
import type { Client } from '../client.ts';
import { ReplySizeTracker } from '../execution/gathering.ts';
import { exclusiveWork } from '../execution/work.ts';
import type { Keyspace } from '../keyspace.ts';
import { OK, partialFailureError, RedisError, type Reply, rejection } from '../protocol/replies.ts';
import { keyToBinaryString, redisTypeOf } from '../protocol/values.ts';
import { type Commands, keylessCommand, quoted, syntaxError } from './command.ts';
import { checkPattern, compileGlob, type Glob } from './glob.ts';
import { parseInt64 } from './numbers.ts';

const PAGE_KEYS = 1_000;
const COUNT_DEFAULT = 10;
/** JavaScript clients parse a cursor as a number, so it must be a safe integer. */
const CURSOR_MAX = 2 ** 48 - 1;

export const LISTING_COMMANDS: Commands = {
  scan: keylessCommand(
    -2,
    ([cursor = '', ...words], client) => {
      const [space, options] = [client.keyspace(), parseScanOptions(cursor, words, 'type')];
      return exclusiveWork(() => scan(space, cursor, options));
    },
    'readonly',
  ),
  keys: keylessCommand(
    2,
    ([pattern = ''], client) => {
      checkPattern(pattern);
      return exclusiveWork(() => listMatchingKeys(client, compileGlob(pattern)));
    },
    'readonly',
  ),
  dbsize: keylessCommand(
    1,
    (_args, client) =>
      exclusiveWork(async () => {
        let count = 0;
        for await (const items of listPages(client, '')) count += items.length;
        return count;
      }),
    'readonly',
  ),
  flushdb: keylessCommand(-1, (args, client) => flushWork(args, client, () => [client.keyspace().name]), 'write'),
  flushall: keylessCommand(
    -1,
    (args, client) => flushWork(args, client, () => existingDatabaseNamespaces(client)),
    'write',
  ),
};

export interface ScanOptions {
  pattern: string;
  count: number;
  type?: string;
  hasValues: boolean;
}

/** `extraOption` is the option that this command accepts besides `MATCH` and `COUNT`. */
export function parseScanOptions(
  cursor: string,
  words: readonly string[],
  extraOption?: 'type' | 'novalues',
): ScanOptions {
  if (!/^\d{1,20}$/.test(cursor)) throw new RedisError('ERR invalid cursor');
  const options: ScanOptions = { pattern: '*', count: COUNT_DEFAULT, hasValues: true };
  for (let at = 0; at < words.length; at++) {
    const word = (words[at] as string).toLowerCase();
    if (word === 'novalues' && extraOption === word) {
      options.hasValues = false;
      continue;
    }
    const value = words[++at];
    if (value === undefined) throw syntaxError();
    if (word === 'match') options.pattern = checkPattern(value);
    else if (word === 'count' && parseInt64(value) > 0n) options.count = Number(value);
    else if (word === extraOption) options.type = parseTypeName(value);
    else throw syntaxError();
  }
  return options;
}

function parseTypeName(word: string): string {
  if (!/^(?:string|hash|set|list|zset|stream)$/i.test(word))
    throw new RedisError(`ERR unknown type name ${quoted(word)}`);
  return word.toLowerCase();
}

/** Keys are listed in sorted order, and a numeric cursor cannot hold a key. So the node remembers where each cursor resumes. */
async function scan(space: Keyspace, cursor: string, { pattern, count, type }: ScanOptions): Promise<Reply> {
  const glob = compileGlob(pattern);
  const { frontEnd, service, name, options } = space;
  const start = Number(cursor) === 0 ? '' : frontEnd.cursors.get(`${name} ${cursor}`);
  if (start === undefined)
    throw rejection(
      'INVALID_CURSOR',
      'This node has not issued the cursor, or has forgotten it. Restart the scan at cursor 0, and send all its calls to the same node.',
    );
  const range = {
    prefix: glob.prefix,
    start,
    limit: Math.min(count, PAGE_KEYS),
    withBodies: false,
    withConflicts: false,
  };
  let page = await service.listing.list(name, range, options);
  // An empty page with a cursor means that the listing ran out of time while skipping deleted keys, so continue it.
  while (page.items.length === 0 && page.cursor !== undefined)
    page = await service.listing.list(name, { ...range, cursor: page.cursor }, options);
  // Of a key's concurrent values, Redis clients see only the first, the `winner`.
  const ofType = page.items.filter(
    ({ values: [winner] }) => type === undefined || (winner && redisTypeOf(winner) === type),
  );
  const keys = await space.budget.queue.run(glob.filterMatching(binaryKeyNames(ofType)));
  if (page.cursor === undefined) return ['0', keys];
  const nextCursor = String(randomInt(1, CURSOR_MAX));
  // Appending a zero byte gives the next possible key.
  frontEnd.cursors.set(space.cacheOwner, `${name} ${nextCursor}`, `${page.items.at(-1)?.key}\0`);
  return [nextCursor, keys];
}

function binaryKeyNames(items: readonly ListItem[]): readonly string[] {
  return items.map(({ key }) => keyToBinaryString(key));
}

/** `isWanted` filters the keys by the type of their value. */
export async function listMatchingKeys(
  client: Client,
  glob: Glob,
  isWanted?: (type: string | undefined) => boolean,
): Promise<readonly string[]> {
  const { listedKeysMax } = client.frontEnd.limits;
  const keys: string[] = [];
  const replyMemory = new ReplySizeTracker(client);
  try {
    for await (const items of listPages(client, glob.prefix)) {
      const wanted = isWanted ? items.filter(({ values: [winner] }) => isWanted(winner && redisTypeOf(winner))) : items;
      for (const key of await client.budget.queue.run(glob.filterMatching(binaryKeyNames(wanted)))) {
        replyMemory.addBytes(key.length);
        keys.push(key);
      }
      if (keys.length > listedKeysMax)
        throw rejection('VALUE_TOO_LARGE', `More than ${listedKeysMax} keys match. Use SCAN, outside of scripts.`);
    }
    return keys;
  } finally {
    replyMemory.release();
  }
}

async function* listPages(client: Client, prefix: string): AsyncGenerator<readonly ListItem[]> {
  let cursor: string | undefined;
  do {
    const { service, name, options } = await yieldAndRecheckClient(client);
    const page = await service.listing.list(
      name,
      { prefix, cursor, limit: PAGE_KEYS, withBodies: false, withConflicts: false },
      options,
    );
    yield page.items;
    cursor = page.cursor;
  } while (cursor !== undefined);
}

/**
 * For work that spans many pages: yields to other clients, and aborts the work if the client has
 * disconnected or its token is no longer valid.
 */
async function yieldAndRecheckClient(client: Client): Promise<Keyspace> {
  await new Promise(setImmediate);
  await client.identify();
  if (client.budget.isConnectionClosed)
    throw new RedisError('ERR The command was aborted, because the client has disconnected. Reconnect to continue.');
  return client.keyspace();
}

/**
 * The user's namespace, and those of its databases that the client may see.
 * @throws RedisError if it is unknown whether a namespace is one of them
 */
function existingDatabaseNamespaces(client: Client): readonly string[] {
  const { namespaces } = client.keyspace().service;
  const numbered = namespaces.all().flatMap(({ name }) => (parseDatabaseName(name)?.owner === client.user ? name : []));
  const unadopted = numbered.find((name) => namespaces.ownerOf(name) === undefined);
  if (unadopted !== undefined)
    throw rejection(
      'NAMESPACE_CONFLICT',
      `Nothing was deleted, because the namespace "${unadopted}" is not adopted as a Redis database. If it is one, run "${adoptionCommand(unadopted)}". Otherwise run "meridian namespace create ${unadopted} --update --no-database-of".`,
    );
  return [client.user, ...numbered.filter((name) => namespaces.ownerOf(name) === client.user)];
}

/** Even with `ASYNC`, the reply is sent only after the keys are deleted. */
function flushWork(args: readonly string[], client: Client, namespaces: () => readonly string[]) {
  if (args.length > 1 || !/^a?sync$/i.test(args[0] ?? 'sync')) throw syntaxError();
  return exclusiveWork(async () => {
    const [space, names] = [client.keyspace(), namespaces()];
    for (const namespace of names)
      for (const verb of ['list', 'delete'] as const)
        space.service.checkAhead({ verb, namespace, prefix: '' }, space.options);
    try {
      for (const name of names) await deleteAll(client, name);
      return OK;
    } catch (thrown) {
      return partialFailureError(client.toErrorReply(thrown));
    }
  });
}

async function deleteAll(client: Client, namespace: string): Promise<void> {
  let cursor: string | undefined;
  do {
    const { service, options } = await yieldAndRecheckClient(client);
    if (namespace !== client.user) service.namespaces.checkDatabase(namespace, options);
    const page = await service.listing.deletePage(namespace, { prefix: '', cursor, limit: PAGE_KEYS }, options);
    if (page.failure !== undefined) throw page.failure;
    cursor = page.cursor;
  } while (cursor !== undefined);
}
