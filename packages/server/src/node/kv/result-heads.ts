// Builds the metadata (*head*) of a read or write result: causal context, ETag, session token, and the receipt,
// which says how the request was served.

import { NO_SEQUENCE, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { Ticket } from '@meridian/core/base/write-id';
import type { Context } from '@meridian/core/record/causality/context';
import { join, withDot } from '@meridian/core/record/causality/version-vector';
import { contextOfAll } from '@meridian/core/record/view/contexts';
import { type SessionToken, tokenAfterRead } from '@meridian/core/replication/quorums/session';
import type { ReadOutcome, Served, WriteOutcome } from '../routing/outcomes.ts';
import type { Deadline } from '../runtime/deadline.ts';
import { roundMs } from '../runtime/timing.ts';
import type { Receipt, ResultHead } from '../service/key-values.ts';
import type { Level } from '../service/request.ts';
import { etagOf, type SignedRead, type Tokens } from './tokens.ts';

/** What a client has seen once it has the result: the key's versions, its session's writes, and how stale the result may be. */
export interface Seen {
  readonly key: RecordKey;
  readonly context: Context;
  readonly token: SessionToken;
  /** `null` if the staleness is unknown. */
  readonly stalenessMs: number | null;
  /** An explicit ETag. If it is absent, the ETag is derived from the context. */
  readonly etag?: string;
  /**
   * Appended to an ETag that is derived from the context. It makes the ETag change when a value expires,
   * although the context stays the same.
   */
  readonly etagSuffix?: string;
  readonly version?: number;
  /** Lets the client retry its later writes to this namespace on any node. Only strong namespaces issue one. */
  readonly ticket?: Ticket | undefined;
  /** Set for a read. Other readers of the key will get the same tokens. */
  readonly isRead?: boolean;
}

/** What a client has seen after a read in an eventual namespace. Computed lazily, because a Redis client needs none of it. */
export class SeenByRead implements Seen {
  readonly key: RecordKey;
  readonly isRead = true;
  readonly #session: SessionToken;
  readonly #outcome: ReadOutcome;
  readonly #liveValues: number;
  #context: Context | undefined;

  constructor(key: RecordKey, session: SessionToken, outcome: ReadOutcome, liveValues: number) {
    this.key = key;
    this.#session = session;
    this.#outcome = outcome;
    this.#liveValues = liveValues;
  }

  get context(): Context {
    this.#context ??= contextOfAll(this.#outcome.record);
    return this.#context;
  }

  get token(): SessionToken {
    return tokenAfterRead(this.#session, this.#outcome.record);
  }

  get stalenessMs(): number | null {
    return this.#outcome.stalenessMs;
  }

  get etagSuffix(): string {
    const { record } = this.#outcome;
    // The suffix is the number of live values, if that differs from the number stored. A record with CRDT entries
    // (`changes`) counts as storing one.
    return record && this.#liveValues !== (record.changes ? 1 : record.siblings.length) ? `.${this.#liveValues}` : '';
  }
}

/** What a client has seen after a write. Does not retain the outcome, which would keep the written record in memory. */
export class SeenByWrite implements Seen {
  readonly key: RecordKey;
  readonly context: Context;
  readonly stalenessMs: number | null;
  readonly #session: SessionToken;
  readonly #store: StoreId;
  readonly #sequence: Sequence;

  constructor(key: RecordKey, session: SessionToken, outcome: WriteOutcome, stalenessMs: number | null) {
    this.key = key;
    this.context = outcome.context;
    this.stalenessMs = stalenessMs;
    // If nothing was written, as when a create found a value, the client has in effect read the existing record. So its session token must
    // cover that record.
    this.#session = outcome.sequence === NO_SEQUENCE ? join(session, outcome.seen) : session;
    this.#store = outcome.served.store;
    this.#sequence = outcome.sequence;
  }

  get token(): SessionToken {
    return withDot(this.#session, { store: this.#store, sequence: this.#sequence });
  }
}

/**
 * Builds the metadata (*head*) of a result for a key: its context, ETag, session token, and the
 * receipt that describes how the request was served.
 */
export function headOf(tokens: Tokens, seen: Seen, served: Served, level: Level, deadline: Deadline): ResultHead {
  return new LazyHead(tokens, seen, served, level, deadline.spentMs);
}

/**
 * The metadata of a result, with tokens that are signed lazily, on access. That saves work, because a batch
 * needs only one session token for all its results, and a Redis client needs none.
 */
class LazyHead implements ResultHead {
  readonly version: number | undefined;
  readonly #tokens: Tokens;
  readonly #seen: Seen;
  readonly #served: Served;
  readonly #level: Level;
  readonly #tookMs: number;
  #context: string | undefined;
  #signed: SignedRead | undefined;

  constructor(tokens: Tokens, seen: Seen, served: Served, level: Level, tookMs: number) {
    this.version = seen.version;
    this.#tokens = tokens;
    this.#seen = seen;
    this.#served = served;
    this.#level = level;
    this.#tookMs = tookMs;
  }

  get receipt(): Receipt {
    const { region, node, store, asked, answered: responded, rounds, hops, isByLease } = this.#served;
    return {
      region,
      node,
      store,
      level: this.#level,
      replicasAsked: asked,
      replicasAnswered: responded,
      rounds,
      hops,
      tookMs: roundMs(this.#tookMs),
      stalenessMs: this.#seen.stalenessMs,
      isByLease,
    };
  }

  get ticket(): Ticket | undefined {
    return this.#seen.ticket;
  }

  /** Whether the result comes from an optimistic read. */
  get isGuess(): boolean {
    return this.#served.isGuess === true;
  }

  get context(): string {
    if (this.#context !== undefined) return this.#context;
    const { isRead, key, context } = this.#seen;
    this.#signed = isRead ? this.#tokens.ofRead(key, context) : undefined;
    this.#context = this.#signed?.context ?? this.#tokens.context(key, context);
    return this.#context;
  }

  get unsignedContext(): Context {
    return this.#seen.context;
  }

  get etag(): string {
    const { etag, context, etagSuffix = '' } = this.#seen;
    if (etag !== undefined) return etag;
    const signed = this.context;
    return (this.#signed?.etag ?? etagOf(context, signed)) + etagSuffix;
  }

  get session(): string {
    const { token, context } = this.#seen;
    return this.#signed && token === context.vector ? this.#signed.session : this.#tokens.session(token);
  }

  /** A session token of only those writes that the client's token does not cover yet. */
  addedToSession(clientToken: string | undefined): string {
    return this.#tokens.addedToSession(this.#seen.token, clientToken);
  }

  get unsignedSession(): SessionToken {
    return this.#seen.token;
  }
}
