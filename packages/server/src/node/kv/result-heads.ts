// Builds the metadata (*head*) of a read or write result: causal context, ETag, session token, and the receipt,
// which says how the request was served.

import { NO_SEQUENCE, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { Ticket } from '@meridian/core/base/write-id';
import type { Context } from '@meridian/core/record/causality/context';
import { join, withDot } from '@meridian/core/record/causality/version-vector';
import { contextOfAbsentKey, contextOfWholeRecord } from '@meridian/core/record/view/contexts';
import { type SessionToken, tokenAfterRead } from '@meridian/core/replication/quorums/session';
import type { ReadOutcome, ServedBy, WriteOutcome } from '../routing/outcomes.ts';
import type { Deadline } from '../runtime/deadline.ts';
import { roundMs } from '../runtime/timing.ts';
import type { Receipt, ResultHead } from '../service/key-values.ts';
import type { Level } from '../service/request.ts';
import { etagOf, type SignedReadTokens, type Tokens } from './tokens.ts';

/** What a client has seen once it has the result: the key's versions, its session's writes, and how stale the result may be. */
export interface SeenByClient {
  readonly key: RecordKey;
  readonly context: Context;
  readonly token: SessionToken;
  /** `null` if the staleness is unknown. */
  readonly stalenessMs: number | null;
  /** An explicit ETag. If it is absent, the ETag is derived from the context. */
  readonly etag?: string;
  /**
   * Appended to an ETag that is derived from the context. It makes the ETag change when one of several
   * values expires, although the context stays the same.
   */
  readonly etagSuffix?: string;
  /** The version of a strong key. */
  readonly version?: number;
  /** Lets the client retry its later writes to this namespace on any node. Only strong namespaces issue one. */
  readonly ticket?: Ticket | undefined;
  /** Set for a read. Other readers of the key will get the same tokens, so they are worth caching. */
  readonly isRead?: boolean;
  /** As in `ResultHead`. */
  readonly conflict?: string | undefined;
}

/** What a client has seen after a read in an eventual namespace. Computed lazily, because a Redis client needs none of it. */
export class SeenByRead implements SeenByClient {
  readonly key: RecordKey;
  readonly isRead = true;
  readonly conflict: string | undefined;
  readonly #session: SessionToken;
  readonly #outcome: ReadOutcome;
  readonly #liveValueCount: number;
  #cachedContext: Context | undefined;

  constructor(key: RecordKey, session: SessionToken, outcome: ReadOutcome, liveValueCount: number, conflict: string) {
    this.key = key;
    this.conflict = liveValueCount > 0 && conflict === 'siblings' ? undefined : conflict;
    this.#session = session;
    this.#outcome = outcome;
    this.#liveValueCount = liveValueCount;
  }

  get context(): Context {
    const { record } = this.#outcome;
    this.#cachedContext ??= this.#liveValueCount > 0 ? contextOfWholeRecord(record) : contextOfAbsentKey(record);
    return this.#cachedContext;
  }

  get token(): SessionToken {
    return tokenAfterRead(this.#session, this.#outcome.record);
  }

  get stalenessMs(): number | null {
    return this.#outcome.stalenessMs;
  }

  get etagSuffix(): string {
    const { record } = this.#outcome;
    // The suffix is the number of live values, if that differs from the number stored. For example, it is ".1" once one
    // of two siblings has expired. A record with CRDT entries (`changes`) is taken to store one value.
    return record && this.#liveValueCount !== (record.changes ? 1 : record.siblings.length)
      ? `.${this.#liveValueCount}`
      : '';
  }
}

/** What a client has seen after a write. Does not retain the outcome, which would keep the written record in memory. */
export class SeenByWrite implements SeenByClient {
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
    // `NO_SEQUENCE` means that nothing was written, as when a create found a value. The client has then in effect read
    // the existing record, so its session token must cover the writes in that record (`outcome.seen`).
    this.#session = outcome.sequence === NO_SEQUENCE ? join(session, outcome.seen) : session;
    this.#store = outcome.served.store;
    this.#sequence = outcome.sequence;
  }

  get token(): SessionToken {
    return withDot(this.#session, { store: this.#store, sequence: this.#sequence });
  }
}

/** Builds the head of one key's result. `served` says which node served the request, and how many replicas it asked. */
export function buildResultHead(
  tokens: Tokens,
  seen: SeenByClient,
  served: ServedBy,
  level: Level,
  deadline: Deadline,
): ResultHead {
  return new LazyHead(tokens, seen, served, level, deadline.spentMs);
}

/**
 * The metadata of a result, with tokens that are signed lazily, on access. That saves work, because a batch
 * needs only one session token for all its results, and a Redis client needs none.
 */
class LazyHead implements ResultHead {
  readonly version: number | undefined;
  readonly #tokens: Tokens;
  readonly #seen: SeenByClient;
  readonly #served: ServedBy;
  readonly #level: Level;
  readonly #tookMs: number;
  #cachedContext: string | undefined;
  #cachedReadTokens: SignedReadTokens | undefined;

  constructor(tokens: Tokens, seen: SeenByClient, served: ServedBy, level: Level, tookMs: number) {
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

  get isForwarded(): boolean {
    // The node that served a forwarded request is the one that this node called first.
    const { hops, node, isDecidedElsewhere } = this.#served;
    return isDecidedElsewhere === true || hops[0]?.node === node;
  }

  /** Whether the result comes from an optimistic read. */
  get isOptimistic(): boolean {
    return this.#served.isOptimistic === true;
  }

  get context(): string {
    if (this.#cachedContext !== undefined) return this.#cachedContext;
    const { isRead, key, context } = this.#seen;
    this.#cachedReadTokens = isRead ? this.#tokens.cachedReadTokens(key, context) : undefined;
    this.#cachedContext = this.#cachedReadTokens?.context ?? this.#tokens.signContext(key, context);
    return this.#cachedContext;
  }

  get conflict(): string | undefined {
    return this.#seen.conflict;
  }

  get unsignedContext(): Context {
    return this.#seen.context;
  }

  get etag(): string {
    const { etag, context, etagSuffix = '' } = this.#seen;
    if (etag !== undefined) return etag;
    const signed = this.context;
    return (this.#cachedReadTokens?.etag ?? etagOf(context, signed)) + etagSuffix;
  }

  get session(): string {
    const { token, context } = this.#seen;
    // The cached session token is the key's vector, signed. It fits only a session that has seen nothing else.
    return this.#cachedReadTokens && token === context.vector
      ? this.#cachedReadTokens.session
      : this.#tokens.signSession(token);
  }

  /** A session token of only those writes that the client's token does not cover yet. */
  sessionDelta(clientToken: string | undefined): string {
    return this.#tokens.signSessionDelta(this.#seen.token, clientToken);
  }

  get unsignedSession(): SessionToken {
    return this.#seen.token;
  }
}
