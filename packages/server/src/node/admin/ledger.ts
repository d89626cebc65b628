import { sameBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import { recordKey, type StoreId } from '@meridian/core/base/ids';
import { dotText } from '@meridian/core/record/causality/dot';
import { EMPTY_VECTOR, join, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { isLive, latestWriteTimeMs } from '@meridian/core/record/entries/record';
import { PUT_PARTY } from '@meridian/core/record/objects/resolved-object';
import { hiddenValues, needsNewDot } from '@meridian/core/record/view/hidden-values';
import { KeyView } from '@meridian/core/record/view/key-view';
import { isMainLosingVersionOf } from '@meridian/core/record/view/losing-version';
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

// A key's ledger lists the values that lost a conflict under last writer wins, so that a client can restore one.
//
// Stores A and B write a key concurrently, and B wins. A's value is first *hidden*: it stays in the record, behind the
// winner. A later write moves it to `record.ledger`, where it is *stored*. Clients get both kinds as ledger entries.
// They refer to an entry by its id. That is normally the value's dot, which the move does not change.
//
// Conflicts in fields complicate the ids. If A sets the field `size` of an object to 1, and B sets it to 2 and wins,
// A's losing value is a *version* of the object: the whole object with `size` 1. Nobody has written that version as a
// whole, so it borrows a dot, which other values may have too. In that case (`needsNewDot`), the hidden version has a
// longer id (`hiddenValueId`), and gets a new dot, and thus a new id, when it is stored (see `findMovedEntry`).

type Dependencies = ValueReader & Pick<NodeContext, 'clock'>;

interface Entry {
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

/** Lists a key's ledger entries, and restores an entry by putting its value as a new write. */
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
    // Remove duplicates: if two stores have stored the same version concurrently, each may have given it a new dot.
    const entries = allEntries.filter(
      (entry) => entry === allEntries.find((other) => isSameValue(entry.sibling, other.sibling)),
    );
    // Each value reports its writer's region. A version's dot is borrowed, so its `writer` takes precedence if set.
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
 *
 * A version shows the losing fields of one writer (`loser`). The writer is a store that edited fields, or the put that
 * wrote the whole object (`PUT_PARTY`). One version per writer, its *main* one, is normally enough. The id of the put's
 * main version starts with the put's own dot (`baseDot`), instead of the borrowed one.
 *
 * Conflicts in nested fields can give a writer further versions, whose ids get suffixes:
 * - `~within`, for a conflict inside a nested object that has itself lost a conflict.
 * - `~1`, `~2` and so on, if the writer has also lost that many enclosing fields. Say that A's `a = 5` and A's
 *   `a.x = 1` both lose to `a = {x: 2}`. One version cannot show both, so `a.x = 1` is in a second one, with `~1`.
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
 * Finds a version that a client listed while it was hidden, and that has since been stored under a new dot. Its
 * timestamp is unchanged, and is part of the client's old id, `store:sequence~timestamp`.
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
