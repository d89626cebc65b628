import { MeridianError } from '@meridian/core/base/errors';
import { plainKeyOf, type RecordKey, recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import { type Context, hasSeen } from '@meridian/core/record/causality/context';
import type { Edit } from '@meridian/core/record/edits/edit';
import { addedBytesMax, applyEditsInOrder, type PlainValue } from '@meridian/core/record/edits/edit-value';
import { isLive, type Sibling } from '@meridian/core/record/entries/record';
import { editsOf, writtenValueOf } from '@meridian/core/record/mutation';
import { type TypedBytes, uncompressedSizeOf } from '@meridian/core/record/values/compressed-value';
import { KeyView } from '@meridian/core/record/view/key-view';
import { shownValues, winningVersionOf } from '@meridian/core/record/view/whole-values';
import { NO_TOKEN, type RecordReads } from '../eventual/record-reads.ts';
import { type RunningRequest, startRequest } from '../runtime/deadline.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import type { PreparedOperation } from './commit.ts';
import { type ValueReader, viewOptionsOf } from './seen-values.ts';

type Dependencies = ValueReader & Pick<NodeContext, 'clock' | 'quotas'>;

/** A value that a client wants to write. */
export interface PlannedWrite {
  readonly key: RecordKey;
  /**
   * The size of the value. If an import writes a whole record, the size of all its siblings. For a partial update, the
   * most that it can add.
   */
  readonly valueBytes: number;
  /** The edits, if the write is a partial update instead of a whole value. */
  readonly edits?: readonly Edit[] | undefined;
  /**
   * The versions of the key that the writer has seen, which the write replaces. If `undefined`, the
   * write replaces all versions that the replica holds.
   */
  readonly context?: Context | undefined;
  /** Set for a delete that takes effect together with the other writes, so that they can use the space that it frees. */
  readonly isDelete?: boolean;
}

type StoredValue = Pick<Sibling, 'body' | 'contentType' | 'expiresAtMs'>;

/**
 * Decides whether clients' writes fit into the quota of their namespace. Only the node that receives a request checks the quota.
 * Replicated writes are never checked: they were already accepted, and rejecting them would make replicas diverge.
 */
export class QuotaCheck {
  readonly #context: Dependencies;
  readonly #reads: RecordReads;
  /** Reads a strong key from the nearest replica, without consensus. The value may be stale. */
  readonly #relaxedReads: Strong['relaxedReads'];

  constructor(context: Dependencies, reads: RecordReads, relaxedReads: Strong['relaxedReads']) {
    this.#context = context;
    this.#reads = reads;
    this.#relaxedReads = relaxedReads;
  }

  /**
   * Returns QUOTA_EXCEEDED if the writes do not fit, and otherwise `undefined`. Reads the keys only if
   * the namespace is nearly full, to subtract the values that the writes replace.
   */
  async checkWrites(
    namespace: Namespace,
    writes: readonly PlannedWrite[],
    options: RequestOptions,
  ): Promise<MeridianError | undefined> {
    const { quotaBytes } = namespace;
    if (quotaBytes === undefined) return undefined;
    const usedBytes = this.#context.quotas.usedBytes(namespace);
    const leftBytes = quotaBytes - usedBytes;
    if (writes.reduce((sum, write) => sum + bytesOf(write), 0) <= leftBytes) return undefined;
    const request = startRequest(this.#context.clock, { ...options, level: 'eventual' });
    const growths = await Promise.all(writes.map((write) => this.#estimateAddedBytes(write, namespace, request)));
    const neededBytes = growths.reduce((sum, bytes) => sum + bytes, 0);
    return neededBytes <= 0 || neededBytes <= leftBytes
      ? undefined
      : quotaExceeded(namespace, { quotaBytes, usedBytes, neededBytes });
  }

  /**
   * Like `checkWrites`, for operations that take effect together. Operations that only delete always fit.
   * `writesIdempotencyRecord` adds the space for the hidden key by which a transaction's retry is recognized.
   */
  async checkOperations(
    namespace: Namespace,
    operations: readonly PreparedOperation[],
    options: RequestOptions,
    writesIdempotencyRecord: boolean,
  ): Promise<MeridianError | undefined> {
    const planned = operations.flatMap(plannedWritesOf);
    const nonDeletes = planned.filter(({ isDelete }) => !isDelete);
    // A transaction can name a key several times. The key's space is freed only once, and only if the key is not also written.
    const deleted = new Map(planned.map((write) => [write.key, write]));
    for (const { key } of nonDeletes) deleted.delete(key);
    const record = writesIdempotencyRecord
      ? [{ key: recordKey(namespace.id, IDEMPOTENCY_RECORD_PREFIX), valueBytes: 0 }]
      : [];
    return nonDeletes.length === 0
      ? undefined
      : this.checkWrites(namespace, [...nonDeletes, ...deleted.values(), ...record], options);
  }

  async #estimateAddedBytes(write: PlannedWrite, namespace: Namespace, request: RunningRequest): Promise<number> {
    const replaced =
      namespace.mode === 'strong'
        ? await this.#currentStrongValue(write, request)
        : await this.#replacedValues(write, namespace, request);
    const wallMs = this.#context.clusterClock.wallMs();
    const liveValues = replaced.filter((value) => isLive(value, wallMs));
    if (liveValues.length === 0) return write.isDelete ? 0 : bytesOf(write);
    const replacedBytes = liveValues.reduce((sum, value) => sum + uncompressedSizeOf(value), 0);
    if (write.isDelete) return -bytesOf({ ...write, valueBytes: replacedBytes });
    if (!write.edits) return Math.max(0, write.valueBytes - replacedBytes);
    const decompressOnlyCodec = {
      ...this.#context.valueCompressor.synchronous,
      compress: (value: TypedBytes) => value,
    };
    const edited = applyEditsInOrder(liveValues[0] as PlainValue, write.edits, wallMs, decompressOnlyCodec);
    // A string is the reason why an edit will be rejected. That needs no space, nor does an edit that leaves no value.
    return typeof edited === 'string' || !edited.value
      ? 0
      : Math.max(0, uncompressedSizeOf(edited.value) - replacedBytes);
  }

  async #currentStrongValue({ key }: PlannedWrite, request: RunningRequest): Promise<readonly StoredValue[]> {
    const { value } = await this.#relaxedReads.read(key, request);
    return value ? [value] : [];
  }

  /** The stored values that a write in an eventual namespace replaces. The key's other values stay, as siblings of the new one. */
  async #replacedValues(
    { key, context, edits }: PlannedWrite,
    namespace: Namespace,
    request: RunningRequest,
  ): Promise<readonly StoredValue[]> {
    const { record } = await this.#reads.read(key, NO_TOKEN, request);
    if (!record) return [];
    const viewOptions = viewOptionsOf(this.#context, namespace, record);
    // A partial update is measured against the winning value, which comes first.
    if (edits) return shownValues(record, viewOptions).slice(0, 1);
    // `isLww: false` turns off last writer wins, so that the view includes all concurrent values.
    const values = new KeyView(record, { ...viewOptions, isLww: false }).values;
    return values.filter(({ dot }) => !context || hasSeen(context, dot)).map((value) => winningVersionOf(value));
  }
}

/** Empty for the actions 'get' and 'check'. Uses `uncompressed`, the operation before its value was compressed. */
function plannedWritesOf({
  key,
  uncompressed: { action },
  context,
  update,
}: PreparedOperation): readonly PlannedWrite[] {
  if (typeof action === 'string') return [];
  const edits = editsOf(action, update);
  const valueBytes = edits.reduce((sum, edit) => sum + addedBytesMax(edit), writtenValueOf(action)?.body.length ?? 0);
  const isDelete = action.kind === 'delete' && edits.length === 0;
  return [{ key, valueBytes, edits: action.kind === 'edit' ? edits : undefined, context, isDelete }];
}

/** The size of a write for the quota. It includes the key, or else a full namespace would accept any number of empty values. */
function bytesOf({ key, valueBytes }: PlannedWrite): number {
  return plainKeyOf(key).length + valueBytes;
}

function quotaExceeded(
  { name: namespace, mode }: Namespace,
  details: { readonly quotaBytes: number; readonly usedBytes: number; readonly neededBytes: number },
): MeridianError {
  const { quotaBytes, usedBytes, neededBytes } = details;
  const records = mode === 'strong' ? ' Transactions with an idempotency key count too, for two hours.' : '';
  return new MeridianError(
    'QUOTA_EXCEEDED',
    `The namespace "${namespace}" uses ${usedBytes} bytes of its quota of ${quotaBytes}, and this needs ${neededBytes} more.${records} Nothing was written. Delete keys, or raise the quota: meridian namespace create ${namespace} --update --quota SIZE`,
    { namespace, ...details },
  );
}
