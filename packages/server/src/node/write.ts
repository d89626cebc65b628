import { TIME_MS_MAX } from '@meridian/core/causality/hybrid-clock';
import { descends, EMPTY_VECTOR, join, type VersionVector, withDot } from '@meridian/core/causality/version-vector';
import { type SessionToken, tokenAfterRead } from '@meridian/core/coordination/session';
import type { Edit } from '@meridian/core/edits/edit';
import { addedBytesMax } from '@meridian/core/edits/edit-value';
import { NO_SEQUENCE, type NodeName, namespaceIdOf, type RecordKey, recordKey } from '@meridian/core/ids';
import type { Replica } from '@meridian/core/placement/by-distance';
import type { Namespace } from '@meridian/core/placement/namespace';
import { isEnough } from '@meridian/core/placement/quorum';
import type { EditedWriteResult, WriteCall } from '@meridian/core/wire/calls';
import { MeridianError } from '@meridian/core/wire/errors';
import type { Request } from '@meridian/core/wire/messages';
import type { TypedBytes } from '@meridian/core/wire/packed-value';
import { EDITS_SINCE } from '@meridian/core/wire/protocol';
import type { WallClock } from '../ports/clock.ts';
import type { NodeContext } from './context.ts';
import { noReplicaHere, notReadyToWrite, outcomeUnknown } from './errors.ts';
import { forwardedWrite, resultOf, writeElsewhere } from './eventual/forward-write.ts';
import type { Served, WriteOutcome } from './eventual/outcomes.ts';
import { NOTHING_READ, type ReadBeforeWrite } from './eventual/read-before-write.ts';
import { ensureReachable, replicateStored } from './eventual/replicate-write.ts';
import type { Namespaces } from './namespaces/namespaces.ts';
import type { CatalogWatch } from './requests/catalog-watch.ts';
import type { QuotaCheck } from './requests/quota-check.ts';
import type { CheckedWrite, StrongKeyValues, ValueChange } from './requests/strong-key-values.ts';
import type { Tokens } from './requests/tokens.ts';
import type { PutValue, WriteAnswer } from './service/key-values.ts';
import type { Level, RequestOptions, WriteConditions } from './service/request.ts';
import type { KeyWrite, LocalWrite, LocalWriteResult } from './store/local-store.ts';
import { PACKED_FROM_BYTES } from './store/packer.ts';
import { stalenessMs, untilReady } from './store/readiness.ts';
import { within } from './timing.ts';

export interface WriteParts {
  readonly catalogWatch: CatalogWatch;
  readonly namespaces: Namespaces;
  readonly quotaCheck: QuotaCheck;
  readonly strong: StrongKeyValues;
  readonly tokens: Tokens;
  readonly readBefore: ReadBeforeWrite;
}

/**
 * Every write of a key, in stages:
 *
 * 1. **Find** the namespace.
 * 2. **Check** what the client has sent. A large value is packed. In a strong namespace,
 *    `requests/strong-key-values.ts` does the rest.
 * 3. **Place** the write: this store, if it is a replica of the key and takes writes. Otherwise the nearest node with such a store does
 *    the next three stages.
 * 4. **Read before** from other replicas, if the write must follow something that this store may lack.
 * 5. **Store** the write. It is durable here when this stage ends.
 * 6. **Replicate** it, until as many replicas as the level requires have it on disk. The others get it from the stream of this store.
 * 7. **Answer** with the tokens that the client's next requests send back.
 */
export class Writes {
  readonly #context: NodeContext;
  readonly #parts: WriteParts;

  constructor(context: NodeContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** A write of a client. */
  async write(name: string, plainKey: string, change: ValueChange, given: RequestOptions): Promise<WriteAnswer> {
    const { catalog, clock, packer } = this.#context;
    const { catalogWatch, namespaces, strong, tokens } = this.#parts;
    const startedAtMs = clock.monotonicMs();
    let options = catalogWatch.isFresh(startedAtMs) ? given : await catalogWatch.untilFresh(given);
    if (change.edit)
      options = await this.#context.upgrade.ensureOn(EDITS_SINCE, 'Values can be changed in place', options);
    const namespace = catalog.get(name) ?? (await namespaces.find(name, options));
    let refusal: MeridianError | undefined;
    if (namespace.quotaBytes !== undefined) {
      const askedAtMs = clock.monotonicMs();
      refusal = await this.#checkQuota(namespace, plainKey, change, options);
      // In a strong namespace, the request may repeat one that was applied.
      if (refusal && namespace.mode !== 'strong') throw refusal;
      options = { ...options, timeoutMs: Math.max(1, options.timeoutMs - (clock.monotonicMs() - askedAtMs)) };
    }
    const { value } = change;
    const packing = value && value.body.length >= PACKED_FROM_BYTES ? packer.pack(value) : value;
    const stored = packing instanceof Promise ? await packing : packing;
    const key = recordKey(namespace.id, plainKey);
    const session = tokens.openSession(options.session);
    const write = this.#check(namespace, key, change, stored, session, refusal, options);
    if (namespace.mode === 'strong') return strong.change(namespace, write, change, options);
    const outcome = await this.#place(key, write.input, options);
    return this.#answer(key, outcome, session, startedAtMs, options);
  }

  /**
   * Writes of a restore, to different keys. Says of each whether it was written. If none needs another replica, all are stored in one
   * step, which is much cheaper.
   */
  async writeRestored(all: readonly KeyWrite[], options: RequestOptions): Promise<readonly boolean[]> {
    const { clock, localStore } = this.#context;
    if (!all.every((write) => this.#needsOnlyStoring(write, options)))
      return Promise.all(
        all.map(async ({ key, input }) => (await this.#place(key, input, options)).sequence !== NO_SEQUENCE),
      );
    return within(clock, options.timeoutMs, localStore.writeAll(all), () => storeUnconfirmed(options));
  }

  #needsOnlyStoring({ key, input }: KeyWrite, options: RequestOptions): boolean {
    const { catalog, readyToWrite } = this.#context;
    const { level } = options;
    if (countsAllRegions(level) || catalog.layout.isChanging || readyToWrite()) return false;
    if (!catalog.isReplicaHere(key) || this.#mustAvoidLocalStore(key, level)) return false;
    return this.#deciding(key, level).length === 1 && !this.#parts.readBefore.isNeeded(key, input, options);
  }

  /** A write that another node has placed here. */
  async onCall(from: NodeName, request: Request, call: WriteCall, timeoutMs: number): Promise<EditedWriteResult> {
    const { catalog, self, peers } = this.#context;
    const [, , requestId] = request;
    const [, key] = call;
    const { input, level } = forwardedWrite(request, call);
    if (!catalog.isReplicaHere(key)) throw noReplicaHere();
    // Below level quorum, only the replicas in the sender's region count. If it has none, this one is enough.
    const isSameRegion = peers.get(from)?.region === self.region;
    const replicas =
      isSameRegion || countsAllRegions(level)
        ? this.#deciding(key, level)
        : [{ store: self.store, region: self.region }];
    return resultOf(await this.#writeHere(key, input, replicas, { requestId, timeoutMs, level }));
  }

  /** The error for a value that does not fit into the quota of the namespace. Deletes always do. */
  async #checkQuota(
    namespace: Namespace,
    plainKey: string,
    { value, edit, context }: ValueChange,
    options: RequestOptions,
  ): Promise<MeridianError | undefined> {
    if (!value && !edit) return undefined;
    const key = recordKey(namespace.id, plainKey);
    const valueBytes = value ? value.body.length : edit ? addedBytesMax(edit) : 0;
    const write = { key, valueBytes, edit, context: this.#parts.tokens.openContext(key, context) };
    return this.#parts.quotaCheck.refusalOf(namespace, [write], options);
  }

  #check(
    namespace: Namespace,
    key: RecordKey,
    change: ValueChange,
    stored: TypedBytes | undefined,
    session: SessionToken,
    overQuota: MeridianError | undefined,
    { conditions, level }: RequestOptions,
  ): CheckedWrite {
    const { value, edit, context, onlyIfAbsent } = change;
    const isStrong = namespace.mode === 'strong';
    if (!isStrong) refuseInEventual(change, conditions);
    const { clusterClock } = this.#context;
    const { ttlMs, expiresAtMs } = lifetimeOf(value, namespace, clusterClock);
    const refused = expiresAtMs !== undefined && expiresAtMs <= clusterClock.wallMs() ? alreadyExpired() : overQuota;
    if (refused && conditions?.idempotencyKey === undefined) throw refused;
    const input = {
      body: stored ? stored.body : null,
      contentType: stored ? stored.contentType : '',
      ttlMs,
      expiresAtMs,
      context: this.#parts.tokens.openContext(key, context),
      session: isStrong || level === 'session' ? session : EMPTY_VECTOR,
      onlyIfAbsent,
      edit: edit && withDefaultLifetime(edit, namespace),
    };
    return { key, input, refused };
  }

  #place(key: RecordKey, input: LocalWrite, options: RequestOptions): Promise<WriteOutcome> {
    const { catalog } = this.#context;
    const { level } = options;
    if (!catalog.isReplicaHere(key) || this.#mustAvoidLocalStore(key, level))
      return writeElsewhere(this.#context, key, input, options);
    const written = this.#writeHere(key, input, this.#deciding(key, level), options);
    const { isChanging } = catalog.layout;
    if (!isChanging && !this.#mayAvoidLocalStore(level) && !input.edit) return written;
    return written.catch((error: unknown) => {
      // Nothing was written, and others can do it: the key has moved, or this store has just begun to refuse writes.
      const code = error instanceof MeridianError ? error.code : undefined;
      const hasMoved = isChanging && code === 'REPLICA_UNAVAILABLE' && !catalog.isReplicaHere(key);
      const mayLack = input.edit !== undefined && code === 'REPLICA_UNAVAILABLE';
      if (!hasMoved && !mayLack && !(code === 'STORE_FULL' && this.#mustAvoidLocalStore(key, level))) throw error;
      return writeElsewhere(this.#context, key, input, options);
    });
  }

  /** The replicas of which a majority must have the write on disk. */
  #deciding(key: RecordKey, level: Level): readonly Replica[] {
    const { catalog, self } = this.#context;
    return countsAllRegions(level) ? catalog.replicas(key) : catalog.replicasInRegion(key, self.region);
  }

  /** Below level quorum, an embedded store refuses what it cannot take: its region would not find there what it has written. */
  #mayAvoidLocalStore(level: Level): boolean {
    return this.#context.store.shared !== undefined || countsAllRegions(level);
  }

  /** Whether this node's store takes no writes, and enough other replicas can. */
  #mustAvoidLocalStore(key: RecordKey, level: Level): boolean {
    const { store, localStore, catalog, peers } = this.#context;
    if (!this.#mayAvoidLocalStore(level)) return false;
    if (store.shared?.isAnswering !== false && localStore.failure === undefined) return false;
    const replicas = catalog.replicas(key);
    const others = new Set(replicas.map((replica) => replica.store).filter((name) => peers.isStoreServing(name)));
    return countsAllRegions(level) ? isEnough(catalog.quorum(replicas), others) : others.size > 0;
  }

  /** Reads before, stores and replicates. `replicas`: those of which a majority must have the write on disk. */
  async #writeHere(
    key: RecordKey,
    input: LocalWrite,
    replicas: readonly Replica[],
    options: RequestOptions,
  ): Promise<WriteOutcome> {
    const { self, localStore, clock, catalog } = this.#context;
    const { readBefore } = this.#parts;
    const startedAtMs = clock.monotonicMs();
    const deadlineMs = startedAtMs + options.timeoutMs;
    const isEverywhere = countsAllRegions(options.level);
    // The only replica in a region needs no others.
    const quorum = replicas.length > 1 || isEverywhere ? catalog.quorum(replicas) : undefined;
    if (quorum) ensureReachable(this.#context, replicas, quorum, isEverywhere);
    const before = readBefore.isNeeded(key, input, options)
      ? await readBefore.read(key, input, deadlineMs, options)
      : NOTHING_READ;
    // Checked last, because the gate may have closed during the read.
    if (this.#context.readyToWrite())
      await untilReady(this.#context, deadlineMs - clock.monotonicMs(), notReadyToWrite);
    const writing = localStore.write(key, input);
    const stored = await within(clock, deadlineMs - clock.monotonicMs(), writing, () => storeUnconfirmed(options));
    const { hops, rounds } = before;
    const served = { node: self.node, region: self.region, store: stored.store, asked: 1, answered: 1, hops, rounds };
    // Even a refusal is only true if a majority has what it is based on.
    const mustSpread = stored.sequence !== undefined || hasNewerThan(before.majority, stored);
    if (!quorum || !mustSpread) return outcomeOf(stored, served);
    const write = { key, stored, served, isEverywhere, startedAtMs, options };
    return outcomeOf(stored, await replicateStored(this.#context, write, replicas, quorum));
  }

  #answer(
    key: RecordKey,
    outcome: WriteOutcome,
    session: SessionToken,
    startedAtMs: number,
    { level }: RequestOptions,
  ): WriteAnswer {
    const { served, sequence } = outcome;
    const hasWritten = sequence !== NO_SEQUENCE;
    // If nothing was written, the client has read the reason, and the session must include that.
    const token = hasWritten ? withDot(session, { store: served.store, sequence }) : join(session, outcome.seen);
    // Below level quorum, the answer shows what one replica holds, which may be stale.
    const behindMs = served.rounds === 0 ? stalenessMs(this.#context, namespaceIdOf(key)) : null;
    const seen = { key, context: outcome.context, token, stalenessMs: countsAllRegions(level) ? 0 : behindMs };
    return {
      head: this.#parts.tokens.headOf(seen, served, level, startedAtMs),
      existed: outcome.existed,
      timeMs: outcome.timeMs,
      region: served.region,
      expiresAtMs: outcome.expiresAtMs,
      counter: outcome.counter,
    };
  }
}

/** Levels that need a majority of all replicas. The others need a majority of the replicas in one region. */
function countsAllRegions(level: Level): boolean {
  return level === 'quorum' || level === 'strong';
}

/**
 * Eventual namespaces refuse conditions and the bounds of counters, because they could check them against one replica only. They also
 * refuse a delete whose context has seen no value.
 */
function refuseInEventual({ value, edit, context }: ValueChange, conditions: WriteConditions | undefined): void {
  if (conditions) {
    const isOfKey = conditions.ifMatch === undefined && conditions.ifNoneMatch === undefined;
    const what = isOfKey ? '"Idempotency-Key"' : '"If-Match" and "If-None-Match"';
    const instead = isOfKey ? 'Use' : 'Create with POST, or use';
    throw new MeridianError(
      'CONDITION_NEEDS_STRONG_NAMESPACE',
      `In an eventual namespace ${what} would be checked against one replica only. ${instead} a namespace of mode strong.`,
    );
  }
  if (edit?.kind === 'increment' && (edit.min ?? edit.max) !== undefined)
    throw new MeridianError(
      'CONDITION_NEEDS_STRONG_NAMESPACE',
      'In an eventual namespace each region counts by itself, so "min" and "max" cannot be kept. Nothing was written. Use a namespace of mode strong.',
    );
  if (!value && !edit && context === '')
    throw new MeridianError(
      'INVALID_CONTEXT',
      'A delete needs the context of a read that found a value, but this one found none. Nothing was deleted. Read the key again, and decide by what it has now.',
    );
}

/** How long a value lives from the moment it is written, and its expiry time if the client gave one. */
function lifetimeOf(
  value: PutValue | undefined,
  { defaultTtlSeconds }: Namespace,
  clock: WallClock,
): Pick<LocalWrite, 'ttlMs' | 'expiresAtMs'> {
  if (value?.expiresAtMs !== undefined) {
    const expiresAtMs = Math.min(value.expiresAtMs, TIME_MS_MAX);
    return { ttlMs: Math.max(1, Math.ceil(expiresAtMs - clock.wallMs())), expiresAtMs };
  }
  const { ttlSeconds = defaultTtlSeconds } = value ?? { ttlSeconds: null };
  return { ttlMs: ttlSeconds === null ? null : Math.round(ttlSeconds * 1000) };
}

/** A counter that an increment creates lives as long as other values of the namespace, unless the client says otherwise. */
function withDefaultLifetime(edit: Edit, { defaultTtlSeconds }: Namespace): Edit {
  if (edit.kind !== 'increment' || edit.ttlMs !== undefined) return edit;
  return { ...edit, ttlMs: defaultTtlSeconds === null ? null : defaultTtlSeconds * 1000 };
}

function alreadyExpired(): MeridianError {
  return new MeridianError(
    'INVALID_BODY',
    'The time in "expiresAt" has passed, so the value would expire at once. Nothing was written. Send a "ttl" to give it a new lifetime.',
  );
}

/**
 * Whether a create or delete at level strong was refused for a write that is newer than what a majority holds. A majority must
 * have that write before the client sees it.
 */
function hasNewerThan(majority: VersionVector | undefined, { record }: LocalWriteResult): boolean {
  return record !== undefined && majority !== undefined && !descends(majority, record.vector);
}

function outcomeOf(stored: LocalWriteResult, served: Served): WriteOutcome {
  const { record, sequence, context, existed, counted } = stored;
  return {
    served,
    sequence: sequence ?? NO_SEQUENCE,
    context,
    seen: sequence === undefined ? tokenAfterRead(EMPTY_VECTOR, record) : EMPTY_VECTOR,
    timeMs: record?.siblings[0]?.timeMs ?? 0,
    expiresAtMs: (counted ?? record?.siblings[0])?.expiresAtMs ?? null,
    existed,
    counter: counted?.counter,
  };
}

function storeUnconfirmed({ timeoutMs }: RequestOptions): MeridianError {
  return outcomeUnknown(`The store did not confirm the write within ${timeoutMs} ms.`, { timeoutMs });
}
