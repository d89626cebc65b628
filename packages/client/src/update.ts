import { backoffMs } from '../../core/src/base/backoff.ts';
import { type Fields, overwritesSibling, patchBetween, storedFields } from './changed-fields.ts';
import { MeridianRequestError } from './errors.ts';
import type { Digits } from './exact-json.ts';
import { warnOnce } from './given-options.ts';
import type { MergeOptions, PutOptions, RequestOptions, UpdateOptions, WriteOptions } from './options.ts';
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

/** In so many tries any newer write makes an update begin again. After them, other regions and increments no longer hold it up. */
const STRICT_TRIES = 3;
/** Whole writes spare what only a sibling has, but concurrent ones add siblings. Beyond so many values, that would never end. */
const SPARED_SIBLINGS_MAX = 3;
/** With one of these options, the value is written whole. */
const OF_WHOLE_VALUES = ['merge', 'contentType', 'encoding', 'expiresAt', 'ifMatch', 'ifNoneMatch', 'idempotencyKey'];
const WHOLE_WITH_EXPIRY =
  'With `expiresAt`, `update` writes the whole value, which can undo the change or delete of another region. With `ttlSeconds` it sends only the changed fields.';

interface ReadsAndWrites {
  read<Value>(key: string, options: RequestOptions): Promise<Finding<Value>>;
  put(key: string, value: unknown, options: PutOptions): Promise<Written>;
  merge(fields: Fields, options: MergeOptions & WriteOptions): Promise<Written>;
  /** What the last read of the key has rounded. */
  digits(): Digits | undefined;
  giveTurnBack(options: RequestOptions): Promise<void>;
}

type Change<Value> = (value: Value | undefined) => Value | Promise<Value>;

/** See `MeridianClient.update`. */
export async function update<Value>(
  client: ReadsAndWrites,
  retries: RetryQueue,
  key: string,
  change: Change<Value>,
  options: UpdateOptions<Value>,
): Promise<Updated<Value>> {
  const { namespace, signal } = options;
  const run = new Update(client, key, change, options);
  const compete = async (): Promise<Updated<Value>> => {
    const giveUpMs = performance.now() + COMPETE_MS_MAX;
    for (let tries = 1; ; tries++) {
      const updated = await run.attempt();
      if (updated) return updated;
      if (performance.now() > giveUpMs) throw alwaysOvertaken(key, run.lastRequestId);
      await pause(Math.random() * backoffMs(tries, PAUSE_MS_MIN, PAUSE_MS_MAX), signal);
    }
  };
  try {
    return (await run.attempt()) ?? (await retries.run(`${namespace ?? ''}/${key}`, signal, compete));
  } catch (error) {
    run.giveTurnBack();
    throw error;
  }
}

/** The tries of one call. */
class Update<Value> {
  /** That of the last write that was refused. */
  lastRequestId: string | undefined;
  readonly #client: ReadsAndWrites;
  readonly #key: string;
  readonly #change: Change<Value>;
  readonly #options: UpdateOptions<Value>;
  #tries = 0;
  /** A read shows that only if the key has a value. */
  #isStrong = false;
  #turn: WithTurn | undefined;

  constructor(client: ReadsAndWrites, key: string, change: Change<Value>, options: UpdateOptions<Value>) {
    [this.#client, this.#key, this.#change, this.#options] = [client, key, change, options];
  }

  /** Returns `undefined` if nothing was written, and it is worth another try. */
  async attempt(): Promise<Updated<Value> | undefined> {
    const { merge, schema } = this.#options;
    const { entry, context } = await this.#read();
    if (entry && schema) await checkedEntry(schema, entry, this.#key);
    const patchTo = this.#differ(entry);
    const values = entry?.siblings?.map((sibling) => sibling.value);
    const isMerged = merge !== undefined && values !== undefined;
    const value = await this.#change(isMerged ? merged(await merge(values), this.#key) : entry?.value);
    const whole = { ...formOf(entry, isMerged), context: isMerged ? context : (contextOfWinner(entry) ?? context) };
    try {
      const patch = patchTo(value);
      const written = patch && (await this.#merge(patch, { context, create: entry === undefined }));
      return { ...(written ?? (await this.#put(value, whole))), value };
    } catch (error) {
      if (this.#isOvertaken(error)) return undefined;
      throw error;
    }
  }

  giveTurnBack(): void {
    const options = { namespace: this.#options.namespace, timeoutMs: GIVE_BACK_MS_MAX, ...this.#turn };
    if (this.#turn) this.#client.giveTurnBack(options).catch(() => undefined);
  }

  async #read(): Promise<Finding<Value>> {
    const { namespace, consistency, timeoutMs, signal } = this.#options;
    // Without a turn, a distant region would lose every time in a strong namespace. In an eventual one, most conflicts end sooner.
    if (++this.#tries > (this.#isStrong ? 1 : STRICT_TRIES + 1)) this.#turn ??= { [TURN]: randomHex(16) };
    const found = await this.#client.read<Value>(this.#key, {
      namespace,
      consistency,
      timeoutMs,
      signal,
      ...this.#turn,
    });
    this.#isStrong ||= found.head.version !== undefined;
    return found;
  }

  /** Returns a function that finds the merge from this entry to a new value, if there is one. It copies the entry, which `change` may alter. */
  #differ(entry: ReadEntry<Value> | undefined): (value: Value) => Fields | undefined {
    const reasons = Object.entries(this.#options).flatMap(([name, given]) =>
      given !== undefined && OF_WHOLE_VALUES.includes(name) ? name : [],
    );
    if (entry && !this.#isStrong && reasons.join() === 'expiresAt') warnOnce(WHOLE_WITH_EXPIRY, WHOLE_WITH_EXPIRY);
    if (reasons.length > 0 || this.#isStrong) return () => undefined;
    const digits = this.#client.digits();
    const before = entry ? storedFields(entry.value, digits) : {};
    const { siblings = [] } = entry ?? {};
    const others = (siblings.length > SPARED_SIBLINGS_MAX ? [] : siblings.slice(1)).map(
      ({ value }) => storedFields(value, digits) ?? value,
    );
    return (value) => {
      const after = before && storedFields(value, digits);
      const patch = after && patchBetween(before, after);
      return others.some((other) => overwritesSibling(patch, before, other, entry?.conflicts ?? []))
        ? undefined
        : patch;
    };
  }

  /** The options of this try's write. */
  get #writing(): WriteOptions {
    const { merge: _merge, schema: _schema, ...options } = this.#options;
    const inEventual = this.#tries > STRICT_TRIES ? 'refuse-region' : 'refuse-all';
    return { ...options, ...this.#turn, overlap: this.#isStrong ? 'refuse' : inEventual };
  }

  /** Returns `undefined` if the node takes this change only as a whole value. */
  async #merge(patch: Fields, how: MergeOptions & WriteOptions): Promise<Written | undefined> {
    try {
      return await this.#client.merge(patch, { ...this.#writing, ...how });
    } catch (error) {
      if (!(error instanceof MeridianRequestError)) throw error;
      const isUnfit = ['WRONG_TYPE', 'VALUE_TOO_LARGE', 'INVALID_BODY'].includes(error.code);
      if (isUnfit || error.figures.reason === 'needs-put' || isOfOlderCluster(error)) return undefined;
      throw error;
    }
  }

  async #put(value: Value, how: PutOptions): Promise<Written> {
    const options = { ...how, ...this.#writing, context: how.context };
    try {
      return await this.#client.put(this.#key, value, options);
    } catch (error) {
      if (options.overlap === 'refuse' || !isOfOlderCluster(error)) throw error;
      return this.#client.put(this.#key, value, { ...options, overlap: 'refuse' });
    }
  }

  #isOvertaken(error: unknown): boolean {
    const options = this.#options;
    // A condition of the caller's own would fail again and again.
    if (!(error instanceof MeridianRequestError) || 'ifMatch' in options || 'ifNoneMatch' in options) return false;
    // The end that the value had when it was read has passed. It has expired, or somebody has prolonged it.
    const hasEnded = hasExpired(error) && !('expiresAt' in options);
    this.lastRequestId = error.requestId;
    return error.code === 'CONDITION_FAILED' || error.code === 'KEY_NOT_FOUND' || hasEnded;
  }
}

/** Nodes before 0.6.0 give no `reason`. */
function hasExpired({ code, detail, figures: { reason } }: MeridianRequestError): boolean {
  return (
    code === 'INVALID_BODY' && (reason === undefined ? detail.includes('"expiresAt" has passed') : reason === 'expired')
  );
}

/** Nodes before 0.6.0 refuse overlaps only for whole values. Any other wrong parameter is refused again by the next request. */
function isOfOlderCluster(error: unknown): boolean {
  return error instanceof MeridianRequestError && ['INVALID_PARAMETER', 'UPGRADE_NOT_READY'].includes(error.code);
}

/** `change` would take `undefined` for a missing key, and its result would replace all siblings. */
function merged<Value>(value: Value, key: string): Value {
  if (value !== undefined) return value;
  const detail = 'The function `merge` returned undefined. It must return the merged value. Nothing was written.';
  throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { key });
}

function alwaysOvertaken(key: string, requestId: string | undefined): MeridianRequestError {
  const detail = `Others have changed the key during each try of \`update\`, for ${COMPETE_MS_MAX / 1_000} seconds. Nothing was written. For a busy key, use \`increment\` or \`merge\`.`;
  return new MeridianRequestError(412, 'CONDITION_FAILED', detail, { key }, undefined, requestId);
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
