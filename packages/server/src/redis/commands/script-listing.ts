import type { Client } from '../client.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { Reply } from '../protocol/replies.ts';
import { binaryOfKey } from '../protocol/values.ts';
import { checkPattern, globOf } from './glob.ts';
import { allKeys, scanOptionsOf } from './listings.ts';

/**
 * `KEYS` and `SCAN` in a Lua script. A script changes in-memory copies of its keys (`byKey`), which are committed
 * atomically, and it may be run several times until that succeeds. These commands list the namespace's keys, with the
 * script's uncommitted changes applied. The listing itself is not atomic, so it may miss keys that other clients create
 * meanwhile. `SCAN` returns everything in one reply, because a cursor would differ between the script's attempts.
 */
export async function listInScript(
  client: Client,
  name: 'keys' | 'scan',
  [first = '', ...words]: readonly string[],
  { byKey, listings }: WorkingCopies,
  deleted: ReadonlySet<string> = new Set(),
): Promise<Reply> {
  const { pattern, type } =
    name === 'scan' ? scanOptionsOf(first, words, 'type') : { pattern: checkPattern(first), type: undefined };
  const glob = globOf(pattern);
  const isWanted = (found: string | undefined): boolean => found !== undefined && (type ?? found) === found;
  const list = (): Promise<readonly string[]> => allKeys(client, glob, isWanted);
  const listed = await (listings ? listings.of(`${type} ${pattern}`, list) : list());
  const keysOfScript = new Set([...byKey.keys(), ...deleted].map(binaryOfKey));
  const stored = listed.filter((key) => !keysOfScript.has(key));
  const keysWithCopies = [...byKey].flatMap(([key, copy]) => (isWanted(copy.type) ? binaryOfKey(key) : []));
  // Each attempt must iterate over the keys in the same order, regardless of which it has already read.
  const keys = [...stored, ...(await client.budget.queue.run(glob.matching(keysWithCopies)))].sort();
  return name === 'scan' ? ['0', keys] : keys;
}
