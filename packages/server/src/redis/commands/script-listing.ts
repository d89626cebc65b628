import type { Client } from '../client.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { Reply } from '../protocol/replies.ts';
import { binaryOfKey } from '../protocol/values.ts';
import { checkPattern, globOf } from './glob.ts';
import { allKeys, scanOptionsOf } from './listings.ts';

/**
 * `KEYS` and `SCAN` in a script. They list the namespace's keys, with the atomic step's own changes applied. The
 * listing is not part of the step, so it may miss keys that other clients create meanwhile. `SCAN` returns
 * everything in one reply, because a cursor would differ between the step's attempts.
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
  const known = new Set([...byKey.keys(), ...deleted].map(binaryOfKey));
  const stored = listed.filter((key) => !known.has(key));
  const own = [...byKey].flatMap(([key, copy]) => (isWanted(copy.type) ? binaryOfKey(key) : []));
  // Each attempt must iterate over the keys in the same order, regardless of which it has already read.
  const keys = [...stored, ...(await client.budget.queue.run(glob.matching(own)))].sort();
  return name === 'scan' ? ['0', keys] : keys;
}
