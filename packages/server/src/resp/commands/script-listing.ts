import type { Client } from '../client.ts';
import type { Reply } from '../replies.ts';
import type { Slots } from '../slots.ts';
import { binaryOfKey } from '../values.ts';
import { checkPattern, globOf } from './glob.ts';
import { allKeys, scanOptionsOf } from './listings.ts';

/**
 * `KEYS` and `SCAN` in a script. They list what the namespace has now, with the step's own changes applied. The listing is no part of the
 * step, so it may miss keys that others create meanwhile. `SCAN` returns all at once, because each attempt of the step lists again.
 */
export async function listInScript(
  client: Client,
  name: 'keys' | 'scan',
  [first = '', ...words]: readonly string[],
  { byKey }: Slots,
): Promise<Reply> {
  const { pattern, type } =
    name === 'scan' ? scanOptionsOf(first, words, 'type') : { pattern: checkPattern(first), type: undefined };
  const glob = globOf(pattern);
  const isWanted = (found: string | undefined): boolean => found !== undefined && (type ?? found) === found;
  const stored = await allKeys(client, glob, (key, found) => !byKey.has(key) && isWanted(found));
  const own = [...byKey].flatMap(([key, slot]) => (isWanted(slot.type) ? binaryOfKey(key) : []));
  // Each attempt must go through them in the same order, whichever it has read by then.
  const keys = [...stored, ...(await client.budget.queue.run(glob.matching(own)))].sort();
  return name === 'scan' ? ['0', keys] : keys;
}
