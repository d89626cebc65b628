import type { Client } from '../client.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { Reply } from '../protocol/replies.ts';
import { binaryOfKey } from '../protocol/values.ts';
import { checkPattern, globOf } from './glob.ts';
import { allKeys, scanOptionsOf } from './listings.ts';

/**
 * `KEYS` and `SCAN` in a script. They list what the namespace has, with the step's own changes applied. The listing is no part of the
 * step, so it may miss keys that others create meanwhile. `SCAN` returns all at once, because a cursor would differ between the attempts of the step.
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
  // Each attempt must go through them in the same order, whichever it has read by then.
  const keys = [...stored, ...(await client.budget.queue.run(glob.matching(own)))].sort();
  return name === 'scan' ? ['0', keys] : keys;
}
