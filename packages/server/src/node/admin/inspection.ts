import { namespaceIdOf, type RecordKey, recordKey, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { withReplicaStates } from '@meridian/core/base/replica-states';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { isPlaceholder } from '@meridian/core/consensus/paxos/register';
import type { Result } from '@meridian/core/protocol/calls';
import { DESCRIBED_VALUES_MAX } from '@meridian/core/protocol/calls/operations';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { EMPTY_RECORD } from '@meridian/core/record/entries/record';
import { shownValues } from '@meridian/core/record/view/whole-values';
import { decodeRowAsRecord, isReadable } from '@meridian/core/replication/stored-record';
import { CallFailed } from '../cluster/calls.ts';
import type { CallHandlers } from '../cluster/handlers.ts';
import { toSeenValue, type ValueReader, viewOptionsOf } from '../kv/seen-values.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import { publicReason } from '../runtime/public-reason.ts';
import { withTimeout } from '../runtime/timing.ts';
import {
  type InspectedCopy,
  type InspectionService,
  type KeyInspection,
  PREVIEW_BYTES_MAX,
} from '../service/inspection.ts';
import type { ReturnedValue } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { corruptRecordError } from '../store/store-errors.ts';
import type { Strong } from '../strong/strong.ts';

type Dependencies = ValueReader & Pick<NodeContext, 'calls' | 'catalog' | 'clock' | 'localStore' | 'peers' | 'self'>;

/** How long to wait for a replica. It is short, so that an unreachable one does not delay the others' responses. */
const WAIT_MS_MAX = 2_000;
const NO_RECORD: Result<'describe'> = { vector: EMPTY_VECTOR, hasPendingWrite: false, valueCount: 0, values: [] };

/**
 * Shows an operator what each replica stores for one key (its *copy*), and whether the replicas agree. It reads their
 * stores directly, because an ordinary read would merge and repair them.
 */
export class Inspection implements InspectionService {
  readonly calls: CallHandlers<'describe'> = { describe: ({ key }) => this.#describeLocal(key) };
  readonly #context: Dependencies;
  readonly #namespaces: Namespaces;
  /** Gives a strong key's row as readers see it: see `#describeLocal`. */
  readonly #registers: Strong['visibleRegister'];

  constructor(context: Dependencies, namespaces: Namespaces, registers: Strong['visibleRegister']) {
    this.#registers = registers;
    this.#context = context;
    this.#namespaces = namespaces;
  }

  async inspect(namespaceName: string, plainKey: string, options: RequestOptions): Promise<KeyInspection> {
    const { catalog } = this.#context;
    const namespace = await this.#namespaces.find(namespaceName, options);
    const key = recordKey(namespace.id, plainKey);
    // The holders are the key's replicas, and during a layout change also the other stores that receive its writes.
    const replicas = catalog.holders(key).map(async ({ store, region }) => {
      try {
        return {
          store,
          region,
          problem: null,
          copy: this.#toInspectedCopy(namespace, await this.#describeAt(store, key, options)),
        };
      } catch (error) {
        return {
          store,
          region,
          problem: error instanceof CallFailed ? error.message : publicReason(error),
          copy: null,
        };
      }
    });
    const partition = catalog.partitionIn(namespace, key);
    return {
      key: plainKey,
      namespace: namespace.name,
      mode: namespace.mode,
      partition,
      replicas: withReplicaStates(await Promise.all(replicas)),
    };
  }

  async #describeAt(
    store: StoreName,
    key: RecordKey,
    { requestId, timeoutMs }: RequestOptions,
  ): Promise<Result<'describe'>> {
    const { calls, clock, peers, self } = this.#context;
    const waitMs = Math.min(WAIT_MS_MAX, timeoutMs);
    // `false`: the call was not sent.
    const unreachableError = () => new CallFailed(`${self.node} cannot reach it`, false);
    if (store === self.store) return withTimeout(clock, waitMs, this.#describeLocal(key), unreachableError);
    const peer = peers.bestNodeOfStore(store);
    if (!peer || !peers.isLive(peer)) throw unreachableError();
    return calls.call(peer.node, requestId, waitMs, { kind: 'describe', key });
  }

  /** Summarizes this store's row of the key. */
  async #describeLocal(key: RecordKey): Promise<Result<'describe'>> {
    const row = await this.#context.localStore.readBytes(key);
    const { catalog, valueCompressor } = this.#context;
    const namespace = catalog.byId(namespaceIdOf(key));
    if (!row || !namespace || namespace === 'dropped') return NO_RECORD;
    if (!isReadable(row)) throw corruptRecordError(key);
    // A register's stored row may not yet show that its latest value is committed. `visibleBytes` adds
    // what this node knows about that.
    const record = decodeRowAsRecord(this.#registers.visibleBytes(key, row)) ?? EMPTY_RECORD;
    const liveValues = shownValues(record, viewOptionsOf(this.#context, namespace, record));
    const values = [];
    // Values are decompressed one at a time, and only a copy of the first bytes is kept, because each may be megabytes in size.
    for (const value of liveValues.slice(0, DESCRIBED_VALUES_MAX)) {
      // The store that last changed the value. `value.writer` is set only if that is not the store in its dot.
      const writer = value.writer ?? value.dot.store;
      const [decompressedValue] = await valueCompressor.decompress([toSeenValue(this.#context, value, writer)]);
      const { body, contentType, timeMs, expiresAtMs } = decompressedValue as ReturnedValue;
      const start = new Uint8Array(body.subarray(0, PREVIEW_BYTES_MAX));
      values.push({ start, length: body.length, contentType, writer, timeMs, expiresAtMs });
    }
    return {
      vector: record.vector,
      // A write is pending if a strong key's register has accepted a version above its committed one. When a register
      // is decoded as a record, its committed version is the highest number in the vector.
      hasPendingWrite: highestAcceptedVersion(row) > Math.max(0, ...record.vector.values()),
      valueCount: liveValues.length,
      values,
    };
  }

  #toInspectedCopy(
    { mode }: Namespace,
    { vector, hasPendingWrite, valueCount, values }: Result<'describe'>,
  ): InspectedCopy {
    return {
      clock: mode === 'strong' ? {} : Object.fromEntries(vector),
      version: mode === 'strong' ? Math.max(0, ...vector.values()) : null,
      hasPendingWrite,
      valueCount,
      // `start` is the preview of a value: its first bytes. `bytes` is its full size.
      values: values.map(({ start, length: bytes, contentType, writer, timeMs, expiresAtMs }) => {
        const region = this.#context.placement.regionOfWriter(storeNameOf(writer)) ?? null;
        return { start, bytes, contentType, region, timeMs, expiresAtMs };
      }),
    };
  }
}

/** The highest version that a register has accepted, committed or not. 0 for other rows. */
function highestAcceptedVersion(row: Uint8Array): number {
  if (!isRegisterBytes(row)) return 0;
  const { accepted, committed } = decodeRegister(row);
  const value = (accepted ?? committed)?.value;
  // An *intent* marks a key that an undecided transaction wants to write. Its `next` is the value to be written.
  const latest = value?.markers?.intent?.next ?? value;
  return latest && !isPlaceholder(latest) ? latest.version : 0;
}
