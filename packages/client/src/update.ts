import { backoffMs } from '../../core/src/base/backoff.ts';
import { MeridianRequestError } from './errors.ts';
import type { PutOptions, RequestOptions, UpdateOptions } from './options.ts';
import { pause } from './patience.ts';
import type { RetryQueue } from './retry-queue.ts';
import { randomHex } from './runtimes.ts';
import { checkedEntry } from './schema.ts';
import { TURN, type WithTurn } from './turn.ts';
import type { Finding, ReadEntry, Updated, Written } from './types.ts';
import { contextOfWinner } from './values.ts';

/** How long an update competes with others. */
const COMPETE_MS_MAX = 30_000;
/** A turn ends by itself after this time. */
const GIVE_BACK_MS_MAX = 1_000;
const PAUSE_MS_MIN = 5;
const PAUSE_MS_MAX = 500;

interface ReadsAndWrites {
  read<Value>(key: string, options: RequestOptions): Promise<Finding<Value>>;
  put(key: string, value: unknown, options: PutOptions): Promise<Written>;
  giveTurnBack(options: RequestOptions): Promise<void>;
}

/** See `MeridianClient.update`. */
export async function update<Value>(
  client: ReadsAndWrites,
  retries: RetryQueue,
  key: string,
  change: (value: Value | undefined) => Value | Promise<Value>,
  { merge, ...options }: UpdateOptions<Value>,
): Promise<Updated<Value>> {
  const giveUpMs = performance.now() + COMPETE_MS_MAX;
  const { namespace, consistency, timeoutMs, signal } = options;
  // A condition of the caller's own would fail again and again.
  const mayRepeat = !('ifMatch' in options || 'ifNoneMatch' in options);
  /** In a strong namespace, each try after a conflict waits for a turn. Otherwise a distant region would lose every time. */
  let turn: WithTurn | undefined;
  /** Returns the refusal if it is worth another try. */
  const attempt = async (): Promise<Updated<Value> | MeridianRequestError> => {
    const { entry, context } = await client.read<Value>(key, {
      namespace,
      consistency,
      timeoutMs,
      signal,
      ...turn,
    });
    if (entry && options.schema) await checkedEntry(options.schema, entry, key);
    const values = entry?.siblings?.map((sibling) => sibling.value);
    const isMerged = merge !== undefined && values !== undefined;
    const value = await change(isMerged ? merged(await merge(values), key) : entry?.value);
    const seen = isMerged ? context : (contextOfWinner(entry) ?? context);
    const overlap = seen === undefined ? undefined : 'refuse';
    try {
      const written = await client.put(key, value, {
        ...formOf(entry, isMerged),
        ...options,
        ...turn,
        context: seen,
        overlap,
      });
      return { ...written, value };
    } catch (error) {
      if (!(error instanceof MeridianRequestError) || !mayRepeat) throw error;
      // The end that the value had when it was read has passed. It has expired, or somebody has prolonged it.
      const hasEnded =
        error.code === 'INVALID_BODY' && error.detail.includes('"expiresAt" has passed') && !('expiresAt' in options);
      if (error.code === 'CONDITION_FAILED' || hasEnded) return error;
      throw error;
    }
  };
  const first = await attempt();
  if (!(first instanceof MeridianRequestError)) return first;
  turn = { [TURN]: randomHex(16) };
  const giveUp = (error: unknown): never => {
    client.giveTurnBack({ namespace, timeoutMs: GIVE_BACK_MS_MAX, ...turn }).catch(() => undefined);
    throw error;
  };
  return retries.run(`${namespace ?? ''}/${key}`, giveUpMs - performance.now(), signal, async () => {
    for (let tries = 1; ; tries++) {
      const outcome = await attempt().catch(giveUp);
      if (!(outcome instanceof MeridianRequestError)) return outcome;
      if (performance.now() > giveUpMs) throw alwaysOvertaken(key);
      await pause(Math.random() * backoffMs(tries, PAUSE_MS_MIN, PAUSE_MS_MAX), signal);
    }
  });
}

/** `change` would take `undefined` for a missing key, and its result would replace all siblings. */
function merged<Value>(value: Value, key: string): Value {
  if (value !== undefined) return value;
  const detail = 'The function `merge` returned undefined. It must return the merged value. Nothing was written.';
  throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { key });
}

function alwaysOvertaken(key: string): MeridianRequestError {
  const detail = `Others have changed the key during each try of \`update\`, for ${COMPETE_MS_MAX / 1_000} seconds. Nothing was written. For a busy key, use \`increment\` or \`merge\`.`;
  return new MeridianRequestError(412, 'CONDITION_FAILED', detail, { key });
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
