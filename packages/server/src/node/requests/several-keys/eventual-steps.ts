import { EMPTY_VECTOR } from '@meridian/core/causality/version-vector';
import type { Change } from '@meridian/core/change';
import type { Edit } from '@meridian/core/edits/edit';
import { addedBytesMax } from '@meridian/core/edits/edit-value';
import { recordKey } from '@meridian/core/ids';
import type { Namespace } from '@meridian/core/placement/namespace';
import type { NodeContext } from '../../context.ts';
import { begin, type RunningRequest } from '../../deadline.ts';
import type { Reads } from '../../read.ts';
import type { ReadAnswer } from '../../service/key-values.ts';
import { noteWrite } from '../../service/request.ts';
import {
  type KeyUpdated,
  LARGE_STEP_KEYS_MAX,
  NotOneStep,
  STEP_BYTES_MAX,
  STEP_KEYS_MAX,
} from '../../service/several-keys.ts';
import { checkOf, type KeyWrite } from '../../store/next-record.ts';
import type { WriteParts, Writes } from '../../write.ts';
import { refusalIfExpired, withDefaultLifetime } from '../lifetime.ts';
import { codeOf, type OperationRecords } from '../operation-records.ts';
import type { PlannedWrite } from '../quota-check.ts';
import type { Attempts, FoundKeys, Step, StepsOfMode } from './steps.ts';

interface Parts extends Pick<WriteParts, 'catalogWatch' | 'quotaCheck' | 'recordWrites' | 'tokens'> {
  readonly reads: Reads;
  readonly writes: Writes;
  readonly operations: OperationRecords;
}

/** In an eventual namespace, each read and each commit of a step is one transaction of this node's store. */
export class EventualSteps implements StepsOfMode {
  readonly #context: NodeContext;
  readonly #parts: Parts;

  constructor(context: NodeContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  ensurePossible({ namespace, keys, options }: Step): void {
    const keysMax = options.isLargeStep ? LARGE_STEP_KEYS_MAX : STEP_KEYS_MAX;
    if (keys.length > keysMax)
      throw new NotOneStep('size', `One step may use at most ${keysMax} keys. Nothing was done.`);
    if (keys.every((key) => this.#context.catalog.isReplicaHere(recordKey(namespace.id, key)))) return;
    throw new NotOneStep(
      'placement',
      `In an eventual namespace, several keys can be used in one step only if the store of this node holds them all, and it does not. Nothing was done. Use a strong namespace, or give "${namespace.name}" a replica on each store of this region.`,
    );
  }

  get(step: Step): Promise<readonly ReadAnswer[]> {
    return this.#measured('get', step, async (request) => {
      const [countStored, onUnpacking] = [counting(request), counting(request)];
      return this.#parts.reads.readTogether(step.namespace, step.keys, { ...request, onUnpacking }, countStored);
    });
  }

  commit(step: Step, found: FoundKeys, writes: readonly KeyUpdated[]): Promise<readonly boolean[]> {
    const { catalogWatch, recordWrites } = this.#parts;
    return this.#measured('transaction', step, async (request) => {
      if (!catalogWatch.isFresh(request.deadline.startedAtMs)) await catalogWatch.untilFresh(request.deadline);
      const { namespace } = step;
      const prepared: KeyWrite[] = [];
      for (const write of writes) {
        // Only a large value takes a promise, to be packed.
        const change = this.#firstChangeOf(namespace, write);
        prepared.push(
          this.#writeOf(namespace, write, change instanceof Promise ? await change : change, found.get(write.key)),
        );
      }
      await this.#ensureRoom(namespace, writes, request);
      const written = new Set(found.size > 0 ? writes.map(({ key }) => key) : []);
      const checks = [...found]
        .filter(([key]) => !written.has(key))
        .map(([key, answer]) => checkOf(this.#readOf(namespace, key, answer), answer.values.length > 0));
      const results = await recordWrites.writeTogether([...prepared, ...checks], request);
      for (const { store, sequence } of results) noteWrite(request, store, sequence);
      this.#context.metrics.writesAcknowledged += writes.length;
      return results.slice(0, writes.length).map(({ existed }) => existed);
    });
  }

  attempts(step: Step, read: readonly string[]): Attempts {
    return {
      read: () => this.get({ ...step, keys: read }),
      // The reads came from one snapshot, so an update that writes nothing does not need to validate them.
      commit: async (found, writes) => writes.length > 0 && this.commit(step, found, writes),
    };
  }

  #firstChangeOf(namespace: Namespace, { change, edits }: KeyUpdated): Change | Promise<Change> {
    const expired = change?.kind === 'put' && refusalIfExpired(change.value, this.#context.clusterClock);
    if (expired) throw expired;
    return this.#parts.writes.prepare(namespace, change ?? { kind: 'edit', edit: edits?.[0] as Edit });
  }

  #writeOf(namespace: Namespace, write: KeyUpdated, change: Change, found: ReadAnswer | undefined): KeyWrite {
    const { key, context } = this.#readOf(namespace, write.key, found);
    const edits = write.edits?.slice(write.change ? 0 : 1).map((edit) => withDefaultLifetime(edit, namespace)) ?? [];
    return {
      key,
      change,
      context,
      session: EMPTY_VECTOR,
      update: found && { hadValue: found.values.length > 0, edits },
    };
  }

  #readOf(namespace: Namespace, plainKey: string, found: ReadAnswer | undefined): Pick<KeyWrite, 'key' | 'context'> {
    const key = recordKey(namespace.id, plainKey);
    return { key, context: this.#parts.tokens.openContext(key, found?.head.context) };
  }

  /** @throws QUOTA_EXCEEDED */
  async #ensureRoom(namespace: Namespace, writes: readonly KeyUpdated[], request: RunningRequest): Promise<void> {
    if (namespace.quotaBytes === undefined) return;
    const planned = writes.map(({ key, change, edits = [] }): PlannedWrite => {
      const putBytes = change?.kind === 'put' ? change.value.body.length : 0;
      return {
        key: recordKey(namespace.id, key),
        valueBytes: edits.reduce((sum, edit) => sum + addedBytesMax(edit), putBytes),
        edits: change ? undefined : edits,
        isDelete: change?.kind === 'delete' && edits.length === 0,
      };
    });
    if (planned.every(({ isDelete }) => isDelete)) return;
    const refusal = await this.#parts.quotaCheck.refusalOf(namespace, planned, request);
    if (refusal) throw refusal;
  }

  async #measured<Result>(
    kind: string,
    { namespace, options }: Step,
    work: (request: RunningRequest) => Promise<Result>,
  ): Promise<Result> {
    const request = begin(this.#context.clock, { ...options, level: 'eventual' });
    let outcome = 'ok';
    try {
      return await work(request);
    } catch (error) {
      outcome = codeOf(error);
      throw error;
    } finally {
      this.#parts.operations.add(request, {
        operation: kind,
        namespace: namespace.name,
        level: request.level,
        outcome,
      });
    }
  }
}

/** Returns a function that adds up the bytes that a step reads, enforces `STEP_BYTES_MAX`, and reports the total to `onUnpacking`. */
function counting({ onUnpacking }: RunningRequest): (bytes: number) => void {
  let sum = 0;
  return (bytes) => {
    sum += bytes;
    if (sum > STEP_BYTES_MAX)
      throw new NotOneStep('size', `One step may read at most ${STEP_BYTES_MAX} bytes. Nothing was done.`);
    onUnpacking?.(sum);
  };
}
