import { type Context, NOTHING_SEEN } from '@meridian/core/causality/context';
import { readMarks, writeMarks } from '@meridian/core/causality/sibling-kinds';
import { EMPTY_VECTOR, join, sameVector, type VersionVector } from '@meridian/core/causality/version-vector';
import type { SessionToken } from '@meridian/core/coordination/session';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/ids';
import { ByteReader, ByteWriter } from '@meridian/core/wire/bytes';
import { MeridianError } from '@meridian/core/wire/errors';
import { readVector, writeVector } from '@meridian/core/wire/record-codec';
import type { Clock } from '../../ports/clock.ts';
import type { Seal } from '../../ports/seal.ts';
import type { Served } from '../eventual/outcomes.ts';
import type { AnswerHead, Receipt, SessionService, WithSession } from '../service/key-values.ts';
import type { Level } from '../service/request.ts';
import { roundMs } from '../timing.ts';

const writer = new ByteWriter();
/** How much of the signature at the end of a context is used as its ETag. */
const ETAG_LENGTH = 20;

/** What the client has seen of a key when it has the answer. */
export interface Seen {
  readonly key: RecordKey;
  readonly context: Context;
  readonly token: SessionToken;
  readonly stalenessMs: number | null;
  /** Absent if it follows from the context. */
  readonly etag?: string;
  /** Follows the ETag, for a change that the context does not show. */
  readonly etagSuffix?: string;
  readonly version?: number;
}

/**
 * Contexts (the version vector of a key) and session tokens, which clients send back. They are signed, so that no client can claim
 * to have seen writes that were not made yet.
 */
export class Tokens implements SessionService {
  readonly #seal: Seal;
  readonly #clock: Clock;
  /** The token that was used last, because most sessions send it back at once. */
  #lastSession: { readonly text: string; readonly token: VersionVector } = { text: '', token: EMPTY_VECTOR };

  /** The vector that was encoded last, because most answers seal it twice: as context and as session token. */
  #lastWritten: { readonly vector: VersionVector; readonly bytes: Uint8Array } | undefined;

  constructor(seal: Seal, clock: Clock) {
    this.#seal = seal;
    this.#clock = clock;
  }

  /** The head of an answer about a key: context, ETag, session token and receipt. */
  headOf(seen: Seen, served: Served, level: Level, startedAtMs: number): AnswerHead {
    return new MadeWhenRead(this, seen, served, level, this.#clock.monotonicMs() - startedAtMs);
  }

  context(key: RecordKey, { vector, own, totals }: Context): string {
    let bytes = this.#bytesOf(vector);
    if (own || totals) {
      writer.raw(bytes);
      // Without a write of its own, an empty store id stands before the totals.
      writer.shortText(own?.store ?? '');
      writer.varint(own?.sequence ?? 0);
      if (totals) writeMarks(writer, totals);
      bytes = writer.take();
    }
    return this.#seal.seal(`context\0${key}`, bytes);
  }

  #bytesOf(vector: VersionVector): Uint8Array {
    if (this.#lastWritten && sameVector(this.#lastWritten.vector, vector)) return this.#lastWritten.bytes;
    writeVector(writer, vector);
    this.#lastWritten = { vector, bytes: writer.take() };
    return this.#lastWritten.bytes;
  }

  session(token: VersionVector): string {
    if (token === this.#lastSession.token && this.#lastSession.text !== '') return this.#lastSession.text;
    const text = this.#seal.seal('session', this.#bytesOf(token));
    this.#lastSession = { text, token };
    return text;
  }

  /** An empty context needs no signature, because it has seen nothing. @throws INVALID_CONTEXT */
  openContext(key: RecordKey, text: string | undefined): Context | undefined {
    if (text === undefined) return undefined;
    if (text === '') return NOTHING_SEEN;
    const context = this.#open(`context\0${key}`, text, readContext);
    if (!context)
      throw new MeridianError(
        'INVALID_CONTEXT',
        'This cluster did not issue the context for this key. Read the key again, and make your change to what it has now.',
      );
    return context;
  }

  /** Tokens separated by commas are joined. @throws INVALID_SESSION */
  openSession(text: string | undefined): VersionVector {
    if (text === undefined || text === '') return EMPTY_VECTOR;
    if (text === this.#lastSession.text) return this.#lastSession.token;
    const token = this.#open('session', text, readVector);
    if (token) return token;
    const several = text.split(',');
    if (several.length === 1)
      throw new MeridianError(
        'INVALID_SESSION',
        'This cluster did not issue the session token. Leave it out to begin a new session, which may see older values at first.',
      );
    return several.map((one) => this.openSession(one.trim())).reduce(join);
  }

  /** Joins tokens into one that covers them all. @throws INVALID_SESSION */
  joinSessions(answers: readonly WithSession[]): string {
    const tokens = answers.map((answer) => answer.unsignedSession ?? this.openSession(answer.session));
    return this.session(tokens.reduce(join, EMPTY_VECTOR));
  }

  #open<Carried>(purpose: string, text: string, read: (reader: ByteReader) => Carried): Carried | undefined {
    const payload = this.#seal.open(purpose, text);
    if (!payload) return undefined;
    try {
      return read(new ByteReader(payload));
    } catch {
      return undefined;
    }
  }
}

/** Signs a token only when somebody reads it: a batch needs one session token for all its answers, and a Redis client needs none. */
class MadeWhenRead implements AnswerHead {
  readonly version: number | undefined;
  readonly #tokens: Tokens;
  readonly #seen: Seen;
  readonly #served: Served;
  readonly #level: Level;
  readonly #tookMs: number;
  #context: string | undefined;

  constructor(tokens: Tokens, seen: Seen, served: Served, level: Level, tookMs: number) {
    this.version = seen.version;
    this.#tokens = tokens;
    this.#seen = seen;
    this.#served = served;
    this.#level = level;
    this.#tookMs = tookMs;
  }

  get receipt(): Receipt {
    const { region, node, store, asked, answered, rounds, hops, isByLease } = this.#served;
    return {
      region,
      node,
      store,
      level: this.#level,
      replicasAsked: asked,
      replicasAnswered: answered,
      rounds,
      hops,
      tookMs: roundMs(this.#tookMs),
      stalenessMs: this.#seen.stalenessMs,
      isByLease,
    };
  }

  get context(): string {
    this.#context ??= this.#tokens.context(this.#seen.key, this.#seen.context);
    return this.#context;
  }

  get etag(): string {
    return this.#seen.etag ?? this.context.slice(-ETAG_LENGTH) + (this.#seen.etagSuffix ?? '');
  }

  get session(): string {
    return this.#tokens.session(this.#seen.token);
  }

  get unsignedSession(): SessionToken {
    return this.#seen.token;
  }
}

export function readContext(reader: ByteReader): Context {
  const vector = readVector(reader);
  if (reader.isAtEnd) return { vector };
  const named = { store: reader.shortText() as StoreId, sequence: reader.varint() as Sequence };
  const own = named.store === '' ? undefined : named;
  return reader.isAtEnd ? { vector, own } : { vector, own, totals: readMarks(reader) };
}
