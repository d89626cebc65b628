import type { Client } from '../client.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { Reply } from '../protocol/replies.ts';
import { keyToBinaryString } from '../protocol/values.ts';
import { checkPattern, compileGlob } from './glob.ts';
import { listMatchingKeys, parseScanOptions } from './listings.ts';

/**
 * `KEYS` and `SCAN` in a Lua script. A script changes in-memory copies of its keys (`byKey`), which are committed
 * atomically, and it may be run several times until that succeeds. These commands list the namespace's keys, with the
 * script's uncommitted changes applied. The listing itself is not atomic, so it may miss keys that other clients create
 * meanwhile. `SCAN` returns everything in one reply, because a cursor would differ between the script's attempts.
 */
export async function listInScript(
  client: Client,
  name: 'keys' | 'scan',
  [patternOrCursor = '', ...words]: readonly string[],
  { byKey, listings }: WorkingCopies,
  deletedKeys: ReadonlySet<string> = new Set(),
): Promise<Reply> {
  const { pattern, type } =
    name === 'scan'
      ? parseScanOptions(patternOrCursor, words, 'type')
      : { pattern: checkPattern(patternOrCursor), type: undefined };
  const glob = compileGlob(pattern);
  const isWanted = (keyType: string | undefined): boolean => keyType !== undefined && (type ?? keyType) === keyType;
  const list = (): Promise<readonly string[]> => listMatchingKeys(client, glob, isWanted);
  // `listings` caches the result, so that the script's next attempt need not list the namespace again.
  const listedKeys = await (listings ? listings.getOrList(`${type} ${pattern}`, list) : list());
  const keysOfScript = new Set([...byKey.keys(), ...deletedKeys].map(keyToBinaryString));
  const untouchedKeys = listedKeys.filter((key) => !keysOfScript.has(key));
  const keysWithCopies = [...byKey].flatMap(([key, copy]) => (isWanted(copy.type) ? keyToBinaryString(key) : []));
  // Each attempt must iterate over the keys in the same order, regardless of which it has already read.
  const keys = [...untouchedKeys, ...(await client.budget.queue.run(glob.filterMatching(keysWithCopies)))].sort();
  return name === 'scan' ? ['0', keys] : keys;
}
