import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { type Context, coveringVector, SELECT_BY_DOT } from '@meridian/core/record/causality/context';
import { covers, descends, EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dependsOnPresence } from '@meridian/core/record/mutation';
import type { ReadOutcome } from '../routing/outcomes.ts';
import { readFromBootstrappedReplica } from '../routing/replica-reads.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import type { NodeContext } from '../store/context.ts';
import { withSharedStoreTimeout } from '../store/health/readiness.ts';
import type { KeyAccess } from '../store/writes/next-record.ts';
import type { AbsentRecords } from './absent-records.ts';
import { fetchMissedWrites, mayHaveMissedWrites } from './missed-writes.ts';
import { type QuorumContext, readQuorum } from './quorum-reads.ts';
import type { RecordReads } from './record-reads.ts';

type Dependencies = QuorumContext & Pick<NodeContext, 'appliedSequences' | 'catchUp' | 'lifecycle'>;

export interface PriorRead extends Pick<ReadOutcome, 'rounds' | 'hops'> {
  /**
   * The key's version vector as read from a majority. Set only at level strong, for changes such as a create or a delete, whose outcome
   * depends on whether the key has a value.
   */
  readonly majorityVector?: VersionVector | undefined;
}

export const NOTHING_READ: PriorRead = { rounds: 0, hops: [] };

/**
 * How long a put waits for versions that the client has seen and this store lacks. They are usually in flight. After
 * this time, the stores that have them count as unreachable, and the put proceeds without them.
 */
const CONTEXT_WAIT_MS = 1_000;

/**
 * Reads a key from other replicas before it is written, and merges their records into this store. There are three
 * kinds of reasons.
 *
 * This store may lack values that the write replaces or deletes: it is being bootstrapped, has not caught up since its
 * node was down, or is known to have lost rows.
 *
 * The consistency level requires it:
 * - At level session, a write must follow everything that its session has seen.
 * - At level quorum, a create, a delete or an edit (a partial update) depends on what a majority holds.
 * - At level strong, a write must follow everything that a majority holds (Attiya, Bar-Noy and Dolev, 1995).
 *
 * The client's context includes something that the write must replace, and that this store may lack:
 * - The client's own earlier write.
 * - Values that lost under last writer wins. This store needs them to keep them in the ledger.
 * - An increment of a counter in a field. Without it, the write must leave a placeholder that cancels it on arrival.
 * - Partial updates, if the write replaces only one of several siblings. It can replace only those that this store has.
 * - The fields that the client has read, for an edit that asks to be rejected on a concurrent write (`rejectsOverlap`).
 */
export class ReadBeforeWrite {
  readonly #context: Dependencies;
  readonly #reads: RecordReads;
  readonly #absentRecords: AbsentRecords;

  constructor(context: Dependencies, reads: RecordReads, absentRecords: AbsentRecords) {
    this.#context = context;
    this.#reads = reads;
    this.#absentRecords = absentRecords;
  }

  isNeeded(write: KeyAccess, request: RunningRequest): boolean {
    if (!this.#context.bootstrap.isBootstrapped()) return true;
    // This store is known to have lost rows.
    if (this.#context.incompleteStores.includesThisStore) return true;
    if (mayHaveMissedWrites(this.#context, write.key)) return true;
    if (mustReadMajority(write, request) || this.#lacksSession(write, request)) return true;
    const { key, mutation, context } = write;
    if (!context || !mutation) return false;
    if (mutation.kind === 'edit') return Boolean(write.rejectsOverlap);
    // `extraDot` is an earlier write by the same client, which the context's vector does not cover.
    return context.extraDot !== undefined || needsAllPartialUpdates(context) || this.#isLastWriterWins(key);
  }

  async read(write: KeyAccess, request: RunningRequest): Promise<PriorRead> {
    const { key } = write;
    if (mayHaveMissedWrites(this.#context, key)) await fetchMissedWrites(this.#context, [key], request);
    const lostRowRead = this.#context.incompleteStores.includesThisStore
      ? await this.#fetchLostRow(key, request)
      : undefined;
    const current = await this.#readCurrent(write, request);
    if (current) await this.#merge(key, current, request);
    // `claimsBeforeRead` is set if a replica had merged these writes and yet has no record, so their values were
    // deleted.
    if (current?.claimsBeforeRead && !this.#context.bootstrap.isBootstrapped())
      await withSharedStoreTimeout(
        this.#context,
        request.deadline.leftMs,
        this.#absentRecords.remove([key], current.claimsBeforeRead),
      );
    const contextRead = await this.#fetchContextVersions(write, request);
    return {
      rounds: (lostRowRead?.rounds ?? 0) + (current?.rounds ?? 0) + (contextRead?.rounds ?? 0),
      hops: [...(lostRowRead?.hops ?? []), ...(current?.hops ?? []), ...(contextRead?.hops ?? [])],
      majorityVector: isDecidedByMajority(write, request) ? (current?.record?.vector ?? EMPTY_VECTOR) : undefined,
    };
  }

  /**
   * For a store that has lost rows: fetches the key's record from another replica, if it is missing here. Without that
   * record, the write would replace this store's earlier writes of the key on all replicas.
   */
  async #fetchLostRow(key: RecordKey, request: RunningRequest): Promise<ReadOutcome | undefined> {
    const { localStore } = this.#context;
    const inTime = <Result>(work: Promise<Result>) =>
      withSharedStoreTimeout(this.#context, request.deadline.leftMs, work);
    if (await inTime(localStore.read(key))) return undefined;
    const id = namespaceIdOf(key);
    // The summary changes whenever this store garbage-collects records of the namespace.
    const removedBefore = localStore.removalSummaryOf(id);
    // `token: null`: the replica need not have the writes of any session.
    const found = await readFromBootstrappedReplica(this.#context, { key, token: null, request });
    if (!found?.record) return found;
    const row = { key, bytes: encodeRecord(found.record) };
    // The key may have been deleted and garbage-collected while the response was in flight. Only a new read can determine that.
    if (localStore.removalSummaryOf(id) !== removedBefore) return this.#fetchLostRow(key, request);
    // `true` marks a lost row, which is stored in full even if this store's claims say that it was merged before.
    await inTime(localStore.merge([row], true));
    return found;
  }

  async #readCurrent(write: KeyAccess, request: RunningRequest): Promise<ReadOutcome | undefined> {
    const { key, session } = write;
    if (mustReadMajority(write, request)) {
      // A create or delete may be rejected because of what this read finds, and so reveal it to the client. At level strong,
      // later reads must not find anything older. So this must be a strong read, which first writes its result back to a
      // majority.
      const level = isDecidedByMajority(write, request) ? 'strong' : 'quorum';
      return readQuorum(this.#context, key, { ...request, level });
    }
    if (this.#lacksSession(write, request)) return this.#reads.read(key, session, request);
    return this.#context.bootstrap.isBootstrapped()
      ? undefined
      : readFromBootstrappedReplica(this.#context, { key, token: null, request });
  }

  /** Fetches and merges the versions that the client's context includes and this store lacks, if the write needs them. */
  async #fetchContextVersions(
    { key, mutation, context, rejectsOverlap }: KeyAccess,
    request: RunningRequest,
  ): Promise<ReadOutcome | undefined> {
    const isLastWriterWins = this.#isLastWriterWins(key);
    const isEdit = mutation?.kind === 'edit';
    if (!context || (isEdit && !rejectsOverlap)) return undefined;
    const needsAll = isEdit || needsAllPartialUpdates(context);
    if (!(context.extraDot || needsAll || isLastWriterWins)) return undefined;
    const localRecord = await withSharedStoreTimeout(
      this.#context,
      request.deadline.leftMs,
      this.#context.localStore.read(key),
    );
    const localVector = localRecord?.vector ?? EMPTY_VECTOR;
    // `contextVector` covers all that the client has seen. `descends(a, b)` means that `a` includes every write of `b`.
    const contextVector = coveringVector(context);
    const lacksValues = isLastWriterWins
      ? !descends(localVector, contextVector)
      : !!context.extraDot && !covers(localVector, context.extraDot);
    if (!lacksValues && (!needsAll || descends(localVector, contextVector))) return undefined;
    // Without the missing versions a delete must fail, because it cannot remove them. A put proceeds, and becomes their sibling.
    return mutation?.kind === 'delete' && lacksValues
      ? this.#fetch(key, context, request)
      : this.catchUpWithContext(key, context, request);
  }

  /** Merges the versions that a context includes into this store, if they can be fetched quickly. Never rejects. */
  catchUpWithContext(key: RecordKey, context: Context, request: RunningRequest): Promise<ReadOutcome | undefined> {
    return this.#fetch(key, context, request, CONTEXT_WAIT_MS).catch(() => undefined);
  }

  async #fetch(key: RecordKey, context: Context, request: RunningRequest, waitMs?: number): Promise<ReadOutcome> {
    const deadline = request.deadline.subDeadline(1 / 2, waitMs);
    const read = await this.#reads.read(key, coveringVector(context), { ...request, level: 'session', deadline });
    await this.#merge(key, read, request);
    return read;
  }

  async #merge(key: RecordKey, { record }: ReadOutcome, { deadline }: RunningRequest): Promise<void> {
    if (!record) return;
    const merged = this.#context.localStore.merge([{ key, bytes: encodeRecord(record) }]);
    await withSharedStoreTimeout(this.#context, deadline.leftMs, merged);
  }

  #lacksSession({ key, session }: KeyAccess, { level }: RunningRequest): boolean {
    return level === 'session' && !this.#context.appliedSequences.isCovered(key, session);
  }

  #isLastWriterWins(key: RecordKey): boolean {
    const namespace = this.#context.catalog.byId(namespaceIdOf(key));
    return namespace !== undefined && namespace !== 'dropped' && namespace.conflict === 'lww';
  }
}

/**
 * Whether this store needs all partial updates that the client has seen: the client has read counters in fields, or
 * replaces only one of several conflicting values.
 */
function needsAllPartialUpdates({ fieldTotals, valueSelector }: Context): boolean {
  return fieldTotals !== undefined || valueSelector === SELECT_BY_DOT;
}

function mustReadMajority({ mutation }: KeyAccess, { level }: RunningRequest): boolean {
  return level === 'strong' || (level === 'quorum' && mutation?.kind !== 'put');
}

/** Whether the write is at level strong, and depends on whether the key has a value, as a create or a delete does. */
function isDecidedByMajority({ mutation }: KeyAccess, { level }: RunningRequest): boolean {
  return level === 'strong' && mutation !== undefined && dependsOnPresence(mutation);
}
