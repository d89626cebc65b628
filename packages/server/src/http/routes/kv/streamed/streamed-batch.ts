// Runs a streamed batch of single-key calls. They begin in their order, as separate requests would, and none waits for
// another.

import { invalidBody } from '@meridian/core/base/errors';
import { checkKey } from '../../../../admission/check-key.ts';
import { type KeyMutation, type KeyWriteResult, UnknownWrite } from '../../../../node/service/key-values.ts';
import type { Outcome } from '../../../../node/service/outcome.ts';
import type { RequestOptions } from '../../../../node/service/request.ts';
import { formatWriteResult, keyNotFoundError } from '../../../response/envelope.ts';
import { type BatchContext, checkStartDeadline, type PlannedWrite, planWrite } from '../batch-operations.ts';
import type { RequestedOperation } from '../operations.ts';
import { checksOverlap } from '../patch.ts';
import { ResultLookup } from '../result-of.ts';
import { optionsOfCall, type WithCall } from './call-fields.ts';
import type { ResultStream } from './result-stream.ts';
import { startRead } from './streamed-reads.ts';

export interface StreamedCall {
  readonly at: number;
  readonly operation: RequestedOperation & WithCall;
  readonly options: RequestOptions;
}

export class StreamedBatch {
  readonly #batch: BatchContext;
  readonly #stream: ResultStream;
  /** Consecutive writes with equal options, which the node gets in one call. */
  #group: PlannedWrite[] = [];
  #groupOptions: RequestOptions | undefined;
  readonly #groupKeys = new Set<string>();

  constructor(batch: BatchContext, stream: ResultStream) {
    this.#batch = batch;
    this.#stream = stream;
  }

  /** Never rejects. A large value is parsed in time slices, and the later calls wait for that. */
  async start(
    operations: readonly StreamedCall['operation'][],
    sessions: readonly string[],
    batchOptions: RequestOptions,
  ): Promise<void> {
    const firstOptions = { ...batchOptions, session: sessions[0] };
    for (let at = 0; at < operations.length; at++) {
      const operation = operations[at] as StreamedCall['operation'];
      const options = optionsOfCall(firstOptions, sessions, operation);
      try {
        if (operation.op === 'get') {
          this.#startGroup();
          if (options.conditions) throw invalidBody('A "get" in a batch has no conditions.');
          startRead(this.#batch, this.#stream, { at, operation, options });
          continue;
        }
        const planned = planWrite(this.#batch, checkKey(operation.key), operation, at);
        this.#addWrite(planned instanceof Promise ? await planned : planned, operation, options);
      } catch (thrown) {
        this.#stream.fail(at, thrown);
      }
    }
    this.#startGroup();
  }

  #addWrite(planned: PlannedWrite, { call }: WithCall, given: RequestOptions): void {
    const { key, action, at } = planned;
    const context = call?.context ?? planned.context;
    if (call?.create && (action.kind !== 'put' || (call.ifMatch ?? call.ifNoneMatch) !== undefined))
      throw invalidBody('Only a "put" without conditions can be a create.');
    const ignoresContext = action.kind === 'edit' && !checksOverlap(action.edit, call?.overlap, context);
    const options = ignoresContext && given.rejectsOverlap ? { ...given, rejectsOverlap: undefined } : given;
    const write: PlannedWrite = {
      key,
      action: call?.create && action.kind === 'put' ? { kind: 'create', value: action.value } : action,
      context: ignoresContext ? undefined : context,
      rejectsOverlap: planned.rejectsOverlap,
      at,
      lane: call?.lane,
      onOutcome: this.#respond,
    };
    if (!this.#mayJoinGroup(write, options)) this.#startGroup();
    this.#group.push(write);
    this.#groupOptions = options;
    if (!this.#isStrong) this.#groupKeys.add(write.key);
  }

  /** Only a strong namespace issues tickets. */
  get #isStrong(): boolean {
    return this.#batch.writeId?.ticket !== undefined;
  }

  /** In an eventual namespace, a group ends together. So it may have only writes that wait for no other region. */
  #mayJoinGroup({ key }: KeyMutation, options: RequestOptions): boolean {
    const group = this.#groupOptions;
    if (!group || group.conditions || options.conditions) return false;
    if (group.session !== options.session || group.rejectsOverlap !== options.rejectsOverlap) return false;
    return this.#isStrong || (options.level === 'eventual' && !this.#groupKeys.has(key));
  }

  #startGroup(): void {
    const [group, options] = [this.#group, this.#groupOptions];
    if (!options) return;
    [this.#group, this.#groupOptions] = [[], undefined];
    this.#groupKeys.clear();
    const { writes, namespace, writeId } = this.#batch;
    const failAll = (thrown: unknown): void => {
      // A failed lookup says nothing about the original write.
      for (const { at } of group) this.#stream.fail(at, writes instanceof ResultLookup ? new UnknownWrite() : thrown);
    };
    const respondAll = (outcomes: readonly Outcome<KeyWriteResult>[]): void => {
      for (let index = 0; index < group.length; index++)
        this.#respond(group[index] as PlannedWrite, outcomes[index] as Outcome<KeyWriteResult>);
    };
    try {
      checkStartDeadline(this.#batch);
      // An idempotency key takes the place of the write id.
      const id = options.conditions?.idempotencyKey === undefined ? writeId : undefined;
      writes
        .writeEach(namespace, group, { ...options, writeId: id, batchOffset: group[0]?.at })
        .then(respondAll)
        .catch(failAll);
    } catch (thrown) {
      failAll(thrown);
    }
  }

  readonly #respond = ({ key, action, at = 0 }: KeyMutation, outcome: Outcome<KeyWriteResult>): void => {
    const stream = this.#stream;
    if (stream.has(at)) return;
    if (outcome instanceof Error) stream.fail(at, outcome);
    else if (action.kind !== 'delete') {
      const { head, existed } = outcome;
      const body = `{${formatWriteResult(key, outcome)}`;
      stream.add(at, { status: existed ? 200 : 201, body, head, etag: head.etag, hasContext: true });
    } else if (outcome.existed)
      stream.add(at, { status: 204, body: 'null', head: outcome.head, etag: outcome.head.etag });
    else stream.fail(at, keyNotFoundError({ key }), outcome.head);
  };
}
