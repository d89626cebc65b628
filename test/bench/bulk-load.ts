import { randomBytes } from 'node:crypto';
import type { HttpClient } from './http-client.ts';

const BATCH_KEYS = 1_000;
export const LOAD_CONNECTIONS = 4;
/** So that keys come in no order, as those of most applications. */
const MIX = 2_654_435_761;
/** Values are parts of this text, which has nothing that could be compressed. */
const TEXT = randomBytes(1024 * 1024).toString('base64');
const VALUE_LENGTH = 98;

/** Writes the keys from `from` to `to`. Returns the longest wait of a batch. */
export async function bulkLoad(http: HttpClient, url: string, from: number, to: number): Promise<number> {
  let next = from;
  let longestMs = 0;
  const send = async (): Promise<void> => {
    while (next < to) {
      const first = next;
      next += BATCH_KEYS;
      const operations = Array.from({ length: Math.min(BATCH_KEYS, to - first) }, (_none, at) => ({
        op: 'put',
        key: `k${(((first + at) * MIX) % 2 ** 32).toString(36)}`,
        value: valueAt(first + at),
      }));
      const startedAtMs = performance.now();
      await http.json('POST', `${url}/kv/batch`, { operations });
      longestMs = Math.max(longestMs, performance.now() - startedAtMs);
    }
  };
  await Promise.all(Array.from({ length: LOAD_CONNECTIONS }, send));
  return longestMs;
}

export function valueAt(at: number): string {
  const start = (at * VALUE_LENGTH) % (TEXT.length - VALUE_LENGTH);
  return TEXT.slice(start, start + VALUE_LENGTH);
}
