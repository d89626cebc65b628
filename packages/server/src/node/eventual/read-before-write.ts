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
import type { RegionalMajority } from './regional-majority.ts';

type Dependencies = QuorumContext & Pick<NodeContext, 'appliedSequences' | 'catchUp' | 'lifecycle'>;

export interface PriorRead extends Pick<ReadOutcome, 'rounds' | 'hops'> {
  /** The key's version vector as read from a majority. Set only if `isDecidedByMajority` holds for the write. */
  readonly majorityVector?: VersionVector | undefined;
}

export const NOTHING_READ: PriorRead = { rounds: 0, hops: [] };

/**
 * How long a put waits for versions that the client has seen and this store lacks. They are usually in flight. After
 * this time, the stores that have them count as unreachable, and the put proceeds without them.
 */
const CONTEXT_WAIT_MS = 1_000;

/**
 * A write replaces only what its store knows of. So if this store may lack something that a write depends on, this
 * class first reads the key from other replicas, and merges their records into this store. There are three kinds of
 * reasons.
 *
 * This store may be missing data: it is being bootstrapped, has not caught up since its node was down, is known to
 * have lost rows, or has neighbours that may still apply writes without the decider (`RegionalMajority`).
 *
 * The consistency level requires the read:
 * - At level session, a write must follow everything that its session has seen.
 * - At level quorum, a create, a delete or an edit (a partial update) depends on what a majority holds.
 * - At level strong, a write must follow everything that a majority holds (Attiya, Bar-Noy and Dolev, 1995).
 *
 * The client has read at another replica, and this store needs some of what the client's context includes:
 * - The one value that the context names by its dot (`extraDot`), such as the client's own earlier write.
 * - Under last writer wins, all values, so that the losing ones can go to the ledger.
 * - Increments of counters in fields, so that the write can replace them directly. Otherwise it must record their
 *   amount, to be subtracted when they arrive.
 * - All partial updates, if the write replaces only one of several siblings. It cannot replace those that arrive later.
 * - The fields that the client has read, if an edit is to be rejected on a concurrent write (`rejectsOverlap`).
 */
export class ReadBeforeWrite {
  readonly #context: Dependencies;
  readonly #reads: RecordReads;
  readonly #absentRecords: AbsentRecords;
  readonly #regionalMajority: RegionalMajority;

  constructor(
    context: Dependencies,
    reads: RecordReads,
    absentRecords: AbsentRecords,
    regionalMajority: RegionalMajority,
  ) {
    this.#regionalMajority = regionalMajority;
    this.#context = context;
    this.#reads = reads;
    this.#absentRecords = absentRecords;
  }

  isNeeded(write: KeyAccess, request: RunningRequest): boolean {
    if (!this.#context.bootstrap.isBootstrapped()) return true;
    if (this.#context.incompleteStores.includesThisStore) return true;
    if (mayHaveMissedWrites(this.#context, write.key) || this.#regionalMajority.isNeededToWrite(write.key)) return true;
    if (mustReadMajority(write, request) || this.#lacksSession(write, request)) return true;
    const { key, mutation, context } = write;
    if (!context || !mutation) return false;
    if (mutation.kind === 'edit') return Boolean(write.rejectsOverlap);
    return context.extraDot !== undefined || needsAllPartialUpdates(context) || this.#isLastWriterWins(key);
  }

  async read(write: KeyAccess, request: RunningRequest): Promise<PriorRead> {
    const { key } = write;
    if (mayHaveMissedWrites(this.#context, key)) await fetchMissedWrites(this.#context, [key], request);
    else if (this.#regionalMajority.isNeededToWrite(write.key)) await this.#regionalMajority.catchUp(key, request);
    const lostRowRead = this.#context.incompleteStores.includesThisStore
      ? await this.#fetchLostRow(key, request)
      : undefined;
    const current = await this.#readCurrent(write, request);
    if (current) await this.#merge(key, current, request);
    // If the other replica has no record, it sends its claims instead. A local value that those claims cover has
    // reached that replica, so it must have been deleted since. A bootstrapping store may have missed the delete.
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
   * For a store that has lost rows: fetches the key's record from another replica, if it is missing here. Say that the
   * lost record held this store's write 7, and the new write is number 9. A record built from nothing would have a
   * vector that covers 7, but not the value, so every replica would drop that value as replaced.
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
    // If records were removed meanwhile, this key may be among them, and the response would resurrect it. Read again.
    if (localStore.removalSummaryOf(id) !== removedBefore) return this.#fetchLostRow(key, request);
    // `true` marks a lost row, which is stored in full even if this store's claims say that it was merged before.
    await inTime(localStore.merge([row], true));
    return found;
  }

  async #readCurrent(write: KeyAccess, request: RunningRequest): Promise<ReadOutcome | undefined> {
    const { key, session } = write;
    if (mustReadMajority(write, request)) {
      // If this read makes a create or delete fail, the client learns what the read found. At level strong, no later
      // read may then find anything older. A strong read ensures that, by writing its result back to a majority.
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
