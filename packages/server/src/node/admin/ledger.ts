import { sameBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import { recordKey, type StoreId } from '@meridian/core/base/ids';
import { dotText } from '@meridian/core/record/causality/dot';
import { EMPTY_VECTOR, join, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { isLive, latestWriteTimeMs } from '@meridian/core/record/entries/record';
import { PUT_PARTY } from '@meridian/core/record/objects/shown-object';
import { hiddenValues, needsNewDot } from '@meridian/core/record/view/hidden-values';
import { isMainLosingVersionOf } from '@meridian/core/record/view/losing-party';
import { KeyView } from '@meridian/core/record/view/shown-key';
import type { WholeValue } from '@meridian/core/record/view/whole-values';
import { type SessionToken, tokenAfterRead } from '@meridian/core/replication/quorums/session';
import type { RecordReads } from '../eventual/record-reads.ts';
import type { KeyValues } from '../kv/key-values.ts';
import { toSeenValue, type ValueReader, viewOptionsOf } from '../kv/seen-values.ts';
import type { Tokens } from '../kv/tokens.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import { startRequest } from '../runtime/deadline.ts';
import type { KeyWriteResult, ReturnedValue } from '../service/key-values.ts';
import type { LedgerResult, LedgerService } from '../service/namespaces.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

// Lists and restores the values that lost a conflict under last writer wins.
//
// Stores A and B write a key concurrently, and B wins. A's value stays in the record, *hidden* behind the winner, until
// a later write moves it to the record's stored ledger. Clients see both hidden and stored values as ledger entries.
//
// Suppose instead that A sets only the field `size` of an object to 1, and B sets it to 2. A's losing value is then a
// *version* of that object: the whole object with `size` 1. A version is computed on each read, and may share its dot
// with another value. Such a version gets a new dot (`needsNewDot`) when it moves to the stored ledger.

type Dependencies = ValueReader & Pick<NodeContext, 'clock'>;

interface Entry {
  /**
   * The value's dot, as text. For a version with a shared dot, the id is `dot~timestamp`. A client may still send
   * that id after the version has moved and changed its dot, so `findMovedEntry` then finds it by the timestamp.
   */
  readonly id: string;
  /** The losing value. */
  readonly sibling: WholeValue;
  /** When the value lost the conflict. */
  readonly hiddenAtMs: number;
}

interface FoundLedger {
  readonly entries: readonly Entry[];
  /** A session token that covers the ledger entries that were found. */
  readonly token: SessionToken;
  /** The version vector of the key's record, if a record was read. */
  readonly vector?: VersionVector;
}

/**
 * Serves the *ledger* of a key in a last-writer-wins namespace: the values that lost against a concurrent write. Clients can list them,
 * and restore one as a new write.
 */
export class Ledger implements LedgerService {
  readonly #context: Dependencies;
  readonly #namespaces: Namespaces;
  readonly #reads: RecordReads;
  readonly #keyValues: KeyValues;
  readonly #tokens: Tokens;

  constructor(context: Dependencies, namespaces: Namespaces, reads: RecordReads, keyValues: KeyValues, tokens: Tokens) {
    this.#context = context;
    this.#namespaces = namespaces;
    this.#reads = reads;
    this.#keyValues = keyValues;
    this.#tokens = tokens;
  }

  async list(namespaceName: string, key: string, options: RequestOptions): Promise<LedgerResult> {
    const { entries: allEntries, token } = await this.#readLedger(namespaceName, key, options);
    // Remove duplicates: stores that concurrently moved the same version of an object to the ledger have each given it their own dot.
    const entries = allEntries.filter(
      (entry) => entry === allEntries.find((other) => isSameValue(entry.sibling, other.sibling)),
    );
    // The last argument is the store whose region the client is shown: for a version of an object, the store that
    // last changed it, and otherwise the store in the dot.
    const storedValues = entries.map(({ sibling }) =>
      toSeenValue(this.#context, sibling, (sibling.version && sibling.writer) ?? sibling.dot.store),
    );
    const values = await this.#context.valueCompressor.decompress(storedValues, options.onDecompress);
    const items = entries.map(({ id, hiddenAtMs }, at) => ({
      id,
      key,
      value: values[at] as ReturnedValue,
      hiddenAtMs,
    }));
    return { items, session: token.size === 0 ? '' : this.#tokens.signSession(token) };
  }

  async restore(namespaceName: string, key: string, id: string, options: RequestOptions): Promise<KeyWriteResult> {
    const { entries, token, vector } = await this.#readLedger(namespaceName, key, options);
    const entry = entries.find((one) => one.id === id) ?? findMovedEntry(id, entries, vector);
    if (!entry)
      throw new MeridianError(
        'LEDGER_ENTRY_NOT_FOUND',
        'The ledger of this key (its values that lost to a concurrent write) has no entry with this id. List the ids with GET /namespaces/NAME/ledger?key=KEY.',
        { key },
      );
    const [decompressedValue] = await this.#context.valueCompressor.decompress([
      toSeenValue(this.#context, entry.sibling, entry.sibling.dot.store),
    ]);
    const { body, contentType, expiresAtMs } = decompressedValue as ReturnedValue;
    const value = { body, contentType, ttlSeconds: this.#secondsLeft(expiresAtMs) };
    // Without a context (`undefined`), the put replaces all values that the replica has.
    return this.#keyValues.put(namespaceName, key, value, undefined, {
      ...options,
      session: this.#tokens.signSession(token),
    });
  }

  /**
   * Reads a key's unexpired values that lost against a concurrent write. At level `session`, the read
   * includes everything that the session has seen.
   */
  async #readLedger(namespaceName: string, plainKey: string, options: RequestOptions): Promise<FoundLedger> {
    const token = this.#tokens.decodeSession(options.session);
    const namespace = await this.#namespaces.find(namespaceName, options);
    if (namespace.conflict !== 'lww') return { entries: [], token };
    const key = recordKey(namespace.id, plainKey);
    const { record } = await this.#reads.read(key, token, startRequest(this.#context.clock, options));
    if (!record) return { entries: [], token };
    const wallMs = this.#context.clusterClock.wallMs();
    const keyView = new KeyView(record, { ...viewOptionsOf(this.#context, namespace, record), nowMs: wallMs });
    const storedEntries = record.ledger
      .filter(({ sibling, keepUntilMs }) => keepUntilMs > wallMs && isLive(sibling, wallMs))
      .map(({ sibling, hiddenAtMs }) => ({ id: dotText(sibling.dot), sibling: sibling as WholeValue, hiddenAtMs }));
    // When the hidden values lost: at the time of the winner, which is the first sibling. If the record has partial
    // updates (`changes`), the time of its latest write is used instead.
    const hiddenAtMs = record.changes ? latestWriteTimeMs(record) : keyView.parts.siblings[0]?.timeMs;
    const hiddenEntries = hiddenValues(keyView).map((sibling) => ({
      id: hiddenValueId(keyView, sibling),
      sibling,
      hiddenAtMs: hiddenAtMs ?? sibling.timeMs,
    }));
    // A version can be in both lists. Suppose that A lost in the fields x and y, and a later write replaced x. That
    // write stored A's version, which is also still hidden because of y. The stored entry covers both fields.
    const isStored = ({ id }: Entry): boolean => storedEntries.some((entry) => entry.id === id);
    const entries = [...hiddenEntries.filter((entry) => !isStored(entry)), ...storedEntries];
    const tokenWithEntries = storedEntries.reduce(
      (tokenSoFar, { sibling }) => join(tokenSoFar, sibling.session),
      tokenAfterRead(token, record),
    );
    return { entries, token: tokenWithEntries, vector: record.vector };
  }

  /**
   * The remaining TTL of a restored value, in seconds. It is at least a millisecond, because a value
   * that has just expired would otherwise get no TTL and live forever.
   */
  #secondsLeft(atMs: number | null): number | null {
    return atMs === null ? null : Math.max(1, atMs - this.#context.clusterClock.wallMs()) / 1000;
  }
}

/**
 * The id of a hidden value: its dot, or `dot~timestamp` for a version that may share its dot with another value.
 * A writer normally has one losing version, its *main* one. Nested conflicts can give it more, whose ids get suffixes:
 * - `~within` if the conflict is inside a nested object that has itself lost a conflict;
 * - `~1`, `~2` and so on for the number of enclosing fields in which the same writer has also lost.
 * `version.loser` says whose losing fields a version shows: a store's, or those of the put that stored the object
 * (`PUT_PARTY`). The id of the put's main version uses the put's own dot, `version.baseDot`.
 */
function hiddenValueId(key: KeyView, value: WholeValue): string {
  const { dot, version, timeMs } = value;
  if (!version || !needsNewDot(key, value)) return dotText(dot);
  const { loser } = version;
  const parts = [dotText(isMainLosingVersionOf(PUT_PARTY, loser) ? version.baseDot : dot), timeMs];
  if (loser?.isInLostObject) parts.push('within');
  if (loser?.depth) parts.push(loser.depth);
  return parts.join('~');
}

/**
 * Finds a value that was moved to the stored ledger, by the timestamp in its old id, `store:sequence~timestamp`.
 * Returns `undefined` if the record's `vector` does not cover the old dot, or if different values have that timestamp.
 */
function findMovedEntry(id: string, entries: readonly Entry[], vector = EMPTY_VECTOR): Entry | undefined {
  const [, store, sequence, timeMs] = /^(.+):(\d+)~(\d+)$/.exec(id) ?? [];
  const [first, ...others] = entries.filter(({ sibling }) => sibling.timeMs === Number(timeMs));
  if (!first || sequenceIn(vector, store as StoreId) < Number(sequence)) return undefined;
  return others.every(({ sibling }) => isSameValue(sibling, first.sibling)) ? first : undefined;
}

function isSameValue(one: WholeValue, other: WholeValue): boolean {
  return (
    one.timeMs === other.timeMs &&
    one.expiresAtMs === other.expiresAtMs &&
    one.contentType === other.contentType &&
    sameBytes(one.body, other.body)
  );
}
