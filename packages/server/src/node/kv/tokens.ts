import { ByteReader, ByteWriter } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { KeyMap } from '@meridian/core/base/key-map';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { VECTOR_ENTRIES_MAX } from '@meridian/core/base/request-limits';
import { decodeIncarnationEnd, encodeIncarnationEnd } from '@meridian/core/protocol/context-fields';
import { type Context, EMPTY_CONTEXT, SELECT_BY_DOT } from '@meridian/core/record/causality/context';
import type { Dot } from '@meridian/core/record/causality/dot';
import { NO_TOTALS, readTotals, type Totals, writeTotals } from '@meridian/core/record/causality/totals';
import { readVector, writeVector } from '@meridian/core/record/causality/vector-codec';
import { EMPTY_VECTOR, join, sameVector, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { NO_DIGEST } from '@meridian/core/record/values/digests';
import { formatWritesForTag } from '@meridian/core/replication/watch/tag-order';
import type { Seal } from '../../ports/seal.ts';
import { CACHE_LIMITS, type CacheLimits } from '../runtime/limits.ts';
import type { SessionService, WithSession } from '../service/key-values.ts';
import type { ShortStoreIds } from './short-store-ids.ts';

// Encodes, signs and verifies the tokens that clients get with each result and send back in later requests: contexts
// (what a client has seen of one key) and session tokens (the writes that it has seen across all keys).

const writer = new ByteWriter();
/** A session token's cache key is its last characters, which are part of its signature. This is their number. */
const SESSION_CACHE_KEY_LENGTH = 8;
/** An ETag uses this many characters from the end of the key's context token, where the signature is. */
const ETAG_LENGTH = 20;
/** Only one in this many cache misses is added to the cache, so that keys that are read only once cost little. */
const MISSES_PER_INSERT = 8;

// An encoded context is a version vector, followed by those of these optional parts that it needs, in this order:
// - `incarnation`: which lifetime of the key, between its creation and its deletion, the client read;
// - `extraDot`: the dot of one write that the client has seen beyond the vector, usually its own;
// - `totals`: for a counter, each store's subtotal as the client saw it;
// - `inherited`: writes that the client has seen only indirectly, because the writers of the values had seen them;
// - `versionDigest`: a value whose fields conflict is shown in several versions. This is the one the client replaces;
// - `valueSelector`: which of several conflicting values the client replaces. It is that value's digest, or
//   `SELECT_BY_DOT` if `extraDot` identifies the value. `NO_DIGEST` is written if there is no selector;
// - `fieldTotals`: like `totals`, for each field that is a counter.
// The last three are called the *field context* below. Parts have no tags, and the decoder knows them by position.
// The rarer parts, in parentheses here, are present only after their marker. The encoding ends after the last part
// that the context needs:
//
//   vector  (WITH_INCARNATION incarnation)  extraDot  totals  (WITH_INHERITED inherited)
//   (WITH_VERSION versionDigest)  valueSelector  fieldTotals

/**
 * Written instead of `SELECT_BY_DOT` if `fieldTotals` is undefined (the client saw no counter fields). An empty
 * `fieldTotals` (it saw too many to list) takes no bytes either, so the selector must tell the two apart.
 */
const BY_DOT_WITHOUT_FIELD_TOTALS = 2;
/** Marks that `Context.versionDigest` follows, and then `valueSelector`. */
const WITH_VERSION = 3;
/** Marks that `Context.inherited` follows. */
const WITH_INHERITED = 4;
/** Marks that `Context.incarnation` follows. It is written like a dot, with an empty store id and this sequence. */
const WITH_INCARNATION = 1;

/** The cached signed tokens of a frequently read key. */
export interface SignedReadTokens {
  readonly vector: VersionVector;
  readonly context: string;
  readonly etag: string;
  /** The session token for a reader whose session has seen nothing else. */
  readonly session: string;
}

interface Session {
  readonly text: string;
  readonly token: VersionVector;
}

/**
 * Issues and verifies both kinds of token. The signature, which `Seal` makes and checks, prevents a client from
 * claiming to have seen writes that were not made yet.
 */
export class Tokens implements SessionService {
  readonly #seal: Seal;
  readonly #limits: CacheLimits;
  /** The session token that was verified or issued last. A read that sees nothing new returns the same token. */
  #lastSession: Session = { text: '', token: EMPTY_VECTOR };
  /** Caches recently verified session tokens, because a client sends the same token until it sees a newer write. */
  #sessionCache = new KeyMap<Session>();
  #readTokenCache = new KeyMap<SignedReadTokens>();
  #readCacheMisses = 0;

  /** Caches the encoding of the last version vector, because most responses sign it twice: as context and as session token. */
  #lastEncoded: { readonly vector: VersionVector; readonly bytes: Uint8Array } | undefined;

  readonly #shortIds: ShortStoreIds | undefined;

  constructor(seal: Seal, shortIds?: ShortStoreIds, limits = CACHE_LIMITS) {
    this.#limits = limits;
    this.#shortIds = shortIds;
    this.#seal = seal;
  }

  /**
   * Returns the cached signed tokens of a frequently read key, or `undefined` if the caller must sign them itself.
   * An entry is used only while the key's vector is unchanged, so writes need not invalidate it.
   */
  cachedReadTokens(key: RecordKey, context: Context): SignedReadTokens | undefined {
    // Cache only contexts with nothing but a vector and an incarnation. A read returns any other as a `LazyContext`
    // (`record/view/contexts.ts`), which `in` recognizes by its `totals` getter without computing the totals.
    // The context of an expired key has that property too, and must not be cached: it changes while the vector does not.
    if ('totals' in context) return undefined;
    const { vector } = context;
    const known = this.#readTokenCache.get(key);
    if (known && sameVector(known.vector, vector)) return known;
    if (++this.#readCacheMisses % MISSES_PER_INSERT !== 0) return undefined;
    if (this.#readTokenCache.size === this.#limits.signedReadsMax) this.#readTokenCache = new KeyMap();
    const text = this.signContext(key, context);
    const signed = {
      vector,
      context: flattened(text),
      etag: flattened(etagOf(context, text)),
      session: flattened(this.signSession(vector)),
    };
    this.#readTokenCache.set(key, signed);
    return signed;
  }

  signContext(
    key: RecordKey,
    { vector, extraDot, totals, fieldTotals, valueSelector, versionDigest, inherited, incarnation }: Context,
  ): string {
    let bytes = this.#encodeVector(vector);
    const hasFieldContext = fieldTotals !== undefined || valueSelector !== undefined;
    const hasOptionalParts = extraDot || totals || hasFieldContext || inherited;
    if (incarnation || hasOptionalParts) writer.raw(bytes);
    if (incarnation) {
      writer.shortText('');
      writer.varint(WITH_INCARNATION);
      writer.varint(incarnation.firstMs);
      writer.varint(encodeIncarnationEnd(incarnation.endMs));
    }
    if (hasOptionalParts) {
      // The parts have fixed positions, so a missing `extraDot` is written as an empty store id with sequence 0.
      writer.shortText(extraDot?.store ?? '');
      writer.varint(extraDot?.sequence ?? 0);
      if (totals || hasFieldContext || inherited) writeTotals(writer, totals ?? NO_TOTALS);
      if (inherited) {
        writer.varint(WITH_INHERITED);
        writeVector(writer, inherited);
      }
      if (versionDigest !== undefined) for (const number of [WITH_VERSION, versionDigest]) writer.varint(number);
      if (hasFieldContext) writeFieldContext(fieldTotals, valueSelector);
    }
    if (incarnation || hasOptionalParts) bytes = writer.take();
    return this.#seal.seal(`context\0${key}`, bytes);
  }

  #encodeVector(vector: VersionVector): Uint8Array {
    if (this.#lastEncoded && sameVector(this.#lastEncoded.vector, vector)) return this.#lastEncoded.bytes;
    writeVector(writer, vector);
    this.#lastEncoded = { vector, bytes: writer.take() };
    return this.#lastEncoded.bytes;
  }

  signSession(token: VersionVector): string {
    if (token === this.#lastSession.token && this.#lastSession.text !== '') return this.#lastSession.text;
    const text = this.#seal.seal('session', this.#encodeVector(this.#shortIds?.shorten(token) ?? token));
    this.#lastSession = { text, token };
    return text;
  }

  #cacheSession(session: Session): void {
    if (this.#sessionCache.size === this.#limits.sessionsMax) this.#sessionCache = new KeyMap();
    this.#sessionCache.set(session.text.slice(-SESSION_CACHE_KEY_LENGTH), session);
    this.#lastSession = session;
  }

  /**
   * Verifies and decodes a client's context. The empty string is valid without a signature, because it claims to have seen nothing.
   * @throws INVALID_CONTEXT
   */
  decodeContext(key: RecordKey, text: string | undefined): Context | undefined {
    if (text === undefined) return undefined;
    if (text === '') return EMPTY_CONTEXT;
    const context = this.#verifyAndDecode(`context\0${key}`, text, readContext);
    if (!context)
      throw new MeridianError(
        'INVALID_CONTEXT',
        'The causal context in the request is invalid: this cluster did not issue it for this key. Read the key again, and apply your change to its current value.',
      );
    if (Math.max(context.vector.size, context.inherited?.size ?? 0) > VECTOR_ENTRIES_MAX)
      throw new MeridianError(
        'INVALID_CONTEXT',
        `The causal context names more than ${VECTOR_ENTRIES_MAX} stores. Write the key without a context.`,
      );
    return context;
  }

  /**
   * Verifies and decodes a session token. Several tokens, separated by commas, are joined into one.
   * @throws INVALID_SESSION
   */
  decodeSession(text: string | undefined): VersionVector {
    const token = this.#decodeSessionOfAnySize(text);
    if (token.size <= VECTOR_ENTRIES_MAX) return token;
    throw new MeridianError(
      'INVALID_SESSION',
      `The session token names more than ${VECTOR_ENTRIES_MAX} stores. Leave it out to begin a new session.`,
    );
  }

  #decodeSessionOfAnySize(text: string | undefined): VersionVector {
    if (text === undefined || text === '') return EMPTY_VECTOR;
    const known = this.#sessionCache.get(text.slice(-SESSION_CACHE_KEY_LENGTH));
    if (known?.text === text) {
      this.#lastSession = known;
      return known.token;
    }
    const decodedToken = this.#verifyAndDecode('session', text, readVector);
    const token = decodedToken && (this.#shortIds?.restore(decodedToken) ?? decodedToken);
    // Skip the cache during a secret rotation: this token may be signed with the old secret,
    // and the response must carry one that is signed with the new secret.
    if (token && !this.#seal.hasOtherSecrets) this.#cacheSession({ text, token });
    if (token) return token;
    const tokenTexts = text.split(',');
    if (tokenTexts.length === 1)
      throw new MeridianError(
        'INVALID_SESSION',
        'This cluster did not issue the session token. Leave it out to begin a new session, which may see older values at first.',
      );
    return tokenTexts.map((one) => this.decodeSession(one.trim())).reduce(join);
  }

  /** Joins tokens into one that covers them all. @throws INVALID_SESSION */
  joinSessions(results: readonly WithSession[]): string {
    const joined = new Map<StoreId, Sequence>();
    const raise = (sequence: Sequence, store: StoreId): void => {
      if (sequence > (joined.get(store) ?? 0)) joined.set(store, sequence);
    };
    for (const result of results)
      (result.unsignedSession ?? this.#decodeSessionOfAnySize(result.session)).forEach(raise);
    return this.signSession(joined);
  }

  /** A token of only those writes in `token` that `clientToken` does not cover. */
  signSessionDelta(token: VersionVector, clientToken: string | undefined): string {
    const clientVector = this.decodeSession(clientToken);
    return this.signSession(
      new Map([...token].filter(([store, sequence]) => sequence > (clientVector.get(store) ?? 0))),
    );
  }

  #verifyAndDecode<Decoded>(purpose: string, text: string, read: (reader: ByteReader) => Decoded): Decoded | undefined {
    const payload = this.#seal.open(purpose, text);
    if (!payload) return undefined;
    return orUndefined(() => read(new ByteReader(payload)));
  }
}

/** The ETag of a record: the last write per store in its `context`, followed by the end of the `signed` context. */
export function etagOf(context: Context, signed: string): string {
  return formatWritesForTag(context) + signed.slice(-ETAG_LENGTH);
}

/** Flattens a string into contiguous memory. A concatenated string keeps all of its parts in memory, and is slower to send. */
function flattened(text: string): string {
  return [text.slice(0, 1), text.slice(1)].join('');
}

export function readContext(reader: ByteReader): Context {
  const vector = readVector(reader);
  if (reader.isAtEnd) return { vector };
  const dot = readDot(reader);
  if (dot.store !== '' || dot.sequence !== WITH_INCARNATION) return readRestOfContext(vector, dot, reader);
  const incarnation = { firstMs: reader.varint(), endMs: decodeIncarnationEnd(reader.varint()) };
  return reader.isAtEnd
    ? { vector, incarnation }
    : { ...readRestOfContext(vector, readDot(reader), reader), incarnation };
}

function readDot(reader: ByteReader): Dot {
  return { store: reader.shortText() as StoreId, sequence: reader.varint() as Sequence };
}

function readRestOfContext(vector: VersionVector, dot: Dot, reader: ByteReader): Context {
  const extraDot = dot.store === '' ? undefined : dot;
  if (reader.isAtEnd) return { vector, extraDot };
  const totals = readTotals(reader);
  if (reader.isAtEnd) return { vector, extraDot, totals };
  const nextNumber = reader.varint();
  if (nextNumber !== WITH_INHERITED) return readFieldContext({ vector, extraDot, totals }, nextNumber, reader);
  const inherited = readVector(reader);
  if (reader.isAtEnd) return { vector, extraDot, totals, inherited };
  return { ...readFieldContext({ vector, extraDot, totals }, reader.varint(), reader), inherited };
}

function readFieldContext({ vector, extraDot, totals }: Context, nextNumber: number, reader: ByteReader): Context {
  const versionDigest = nextNumber === WITH_VERSION ? reader.varint() : undefined;
  const valueSelector = versionDigest === undefined ? nextNumber : reader.varint();
  const hasNoFieldTotals = valueSelector === BY_DOT_WITHOUT_FIELD_TOTALS;
  const fieldTotals = new Map<number, Totals>();
  while (!reader.isAtEnd) fieldTotals.set(reader.varint(), readTotals(reader));
  // Here `valueSelector` is a value's digest, unless it is one of the small reserved numbers `NO_DIGEST`,
  // `SELECT_BY_DOT` and `BY_DOT_WITHOUT_FIELD_TOTALS`.
  if (valueSelector > BY_DOT_WITHOUT_FIELD_TOTALS)
    return { vector, totals, fieldTotals: fieldTotals.size > 0 ? fieldTotals : undefined, valueSelector };
  return {
    vector,
    extraDot,
    totals,
    fieldTotals: hasNoFieldTotals ? undefined : fieldTotals,
    valueSelector: valueSelector === NO_DIGEST ? undefined : SELECT_BY_DOT,
    versionDigest,
  };
}

/** Writes the `valueSelector`, here called `shownAs`, and then `fieldTotals`. Each `path` is a field path's digest. */
function writeFieldContext(fieldTotals: Context['fieldTotals'], shownAs = NO_DIGEST): void {
  writer.varint(shownAs === SELECT_BY_DOT && !fieldTotals ? BY_DOT_WITHOUT_FIELD_TOTALS : shownAs);
  for (const [path, totals] of fieldTotals ?? []) {
    writer.varint(path);
    writeTotals(writer, totals);
  }
}
