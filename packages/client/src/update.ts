import { MeridianRequestError } from './errors.ts';
import type { PutOptions, RequestOptions, UpdateOptions } from './options.ts';
import { pause } from './patience.ts';
import type { Finding, ReadEntry, Updated, Written } from './types.ts';
import { contextOfWinner } from './values.ts';

/** How long an update competes with others. */
const COMPETE_MS_MAX = 30_000;
const PAUSE_MS_MIN = 5;
const PAUSE_MS_MAX = 500;

interface ReadsAndWrites {
  read<Value>(key: string, options: RequestOptions): Promise<Finding<Value>>;
  put(key: string, value: unknown, options: PutOptions): Promise<Written>;
}

/** See `MeridianClient.update`. */
export async function update<Value>(
  client: ReadsAndWrites,
  key: string,
  change: (value: Value | undefined) => Value | Promise<Value>,
  { merge, ...options }: UpdateOptions<Value>,
): Promise<Updated<Value>> {
  const giveUpMs = performance.now() + COMPETE_MS_MAX;
  const { namespace, consistency, timeoutMs, signal } = options;
  // A condition of the caller's own would fail again and again.
  const mayRepeat = !('ifMatch' in options || 'ifNoneMatch' in options);
  for (let tries = 1; ; tries++) {
    const { entry, context } = await client.read<Value>(key, { namespace, consistency, timeoutMs, signal });
    const values = entry?.siblings?.map((sibling) => sibling.value);
    const isMerged = merge !== undefined && values !== undefined;
    const value = await change(isMerged ? merge(values) : entry?.value);
    const seen = isMerged ? context : (contextOfWinner(entry) ?? context);
    // An eventual namespace keeps the last try, if need be as a conflict.
    const isLast = !mayRepeat || performance.now() > giveUpMs;
    const overlap = isLast || seen === undefined ? undefined : 'refuse';
    try {
      const written = await client.put(key, value, { ...formOf(entry, isMerged), ...options, context: seen, overlap });
      return { ...written, value };
    } catch (error) {
      const wasFaster = error instanceof MeridianRequestError && error.code === 'CONDITION_FAILED';
      if (!wasFaster || isLast) throw error;
    }
    await pause(Math.random() * Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** tries), signal);
  }
}

/** The type and lifetime of the value, which the next one keeps. A merged value lives as long as the longest of them. */
function formOf(
  { contentType, encoding, expiresAt, siblings }: Partial<ReadEntry> = {},
  isMerged: boolean,
): PutOptions {
  const ends = isMerged ? (siblings ?? []).map((sibling) => sibling.expiresAt) : [];
  const longest = ends.reduce(laterOf, expiresAt);
  return { contentType, encoding, expiresAt: longest };
}

/** `null` is never. Nodes before 0.3.0 do not say when siblings expire; then the winner decides. */
function laterOf(one: string | null | undefined, other: string | null | undefined): string | null | undefined {
  if (one === null || other === null) return null;
  if (one === undefined || other === undefined) return one ?? other;
  return Date.parse(one) < Date.parse(other) ? other : one;
}
