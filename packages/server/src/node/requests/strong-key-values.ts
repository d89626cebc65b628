import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/causality/version-vector';
import type { ChangeRequest, Condition, VerdictKind } from '@meridian/core/coordination/paxos/change';
import { isAbsent, type RegisterValue } from '@meridian/core/coordination/paxos/register';
import type { SessionToken } from '@meridian/core/coordination/session';
import type { Edit } from '@meridian/core/edits/edit';
import { isEditRefusal, refusedEdit } from '@meridian/core/edits/edit-refusals';
import { plainKeyOf, type RecordKey, recordKey, type Sequence, type StoreId, storeNameOf } from '@meridian/core/ids';
import type { Namespace } from '@meridian/core/placement/namespace';
import { MeridianError } from '@meridian/core/wire/errors';
import type { NodeContext } from '../context.ts';
import type { Served } from '../eventual/outcomes.ts';
import { ABSENT_ENTRY, conditionOf, NO_VALUE, registerTag, requestIdsOf } from '../registers/conditions.ts';
import type { RegisterRequests } from '../registers/register-requests.ts';
import type { RelaxedAnswer, RelaxedReads } from '../registers/relaxed-reads.ts';
import {
  type AnswerHead,
  type PutValue,
  type ReadAnswer,
  RefusedError,
  type WriteAnswer,
} from '../service/key-values.ts';
import type { Level, RequestOptions } from '../service/request.ts';
import type { KeyWrite } from '../store/local-store.ts';
import { seenValue } from './seen-values.ts';
import type { Tokens } from './tokens.ts';

/** A change of a key, as a client asks for it. */
export interface ValueChange {
  /** `undefined` deletes, unless there is an `edit`. */
  readonly value: PutValue | undefined;
  /** Changes what the key has now. */
  readonly edit?: Edit | undefined;
  readonly context: string | undefined;
  readonly onlyIfAbsent: boolean;
}

export interface CheckedWrite extends KeyWrite {
  /** Why the value must not be written. It comes with an idempotency key, because a repeated request still gets its first answer. */
  readonly refused?: MeridianError | undefined;
}

/** So many other bytes of a request may stay in memory with its value. Copying the value takes 2 µs. */
const KEPT_BESIDE_BYTES_MAX = 256;
const NO_VERSION: Condition = { kind: 'versions', versions: [] };

/**
 * Reads and writes of keys in strong namespaces. All are linearizable, except for reads that ask for level eventual or allow some staleness: they return
 * the last value that the nearest replica knows to be chosen.
 */
export class StrongKeyValues {
  readonly #context: NodeContext;
  readonly #requests: RegisterRequests;
  readonly #relaxed: RelaxedReads;
  readonly #tokens: Tokens;

  constructor(context: NodeContext, requests: RegisterRequests, relaxed: RelaxedReads, tokens: Tokens) {
    this.#context = context;
    this.#requests = requests;
    this.#relaxed = relaxed;
    this.#tokens = tokens;
  }

  async get(namespace: Namespace, plainKey: string, options: RequestOptions): Promise<ReadAnswer> {
    const startedAtMs = this.#context.clock.monotonicMs();
    const key = recordKey(namespace.id, plainKey);
    const token = this.#tokens.openSession(options.session);
    const relaxed = isRelaxed(options) && (await this.#readRelaxed(key, options));
    if (relaxed) {
      const { value, served, stalenessMs } = relaxed;
      const values =
        value && isLive(value, this.#context.clusterClock.wallMs())
          ? [seenValue(this.#context, value, value.writer)]
          : [];
      return { head: this.#head(namespace, key, value, token, served, stalenessMs, 'eventual', startedAtMs), values };
    }
    const { value, served } = await this.#requests.read(key, options);
    const head = this.#head(namespace, key, value, token, served, 0, 'strong', startedAtMs);
    return { head, values: isAbsent(value) ? [] : [seenValue(this.#context, value, value.writer)] };
  }

  #readRelaxed(key: RecordKey, options: RequestOptions): Promise<RelaxedAnswer | undefined> {
    return options.maxStalenessMs === undefined
      ? this.#relaxed.read(key, options)
      : this.#relaxed.readFresh(key, options);
  }

  /**
   * `input` is what to store, perhaps packed. `change` is what the client has sent: it shows whether a request is repeated.
   * @throws CONDITION_FAILED, KEY_EXISTS, IDEMPOTENCY_KEY_REUSED, QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN, RATE_LIMITED, and `refused`
   */
  async change(
    namespace: Namespace,
    { key, input, refused }: CheckedWrite,
    change: ValueChange,
    options: RequestOptions,
  ): Promise<WriteAnswer> {
    const startedAtMs = this.#context.clock.monotonicMs();
    const { value, edit, context, onlyIfAbsent } = change;
    const { body, contentType, ttlMs, expiresAtMs, session } = input;
    const idempotencyKey = options.conditions?.idempotencyKey;
    const seen = context === '' ? NO_VALUE : input.context?.vector;
    const condition = conditionOf(namespace, options.conditions, seen, onlyIfAbsent);
    const ids = requestIdsOf(this.#context, key, idempotencyKey, { value, edit, onlyIfAbsent, condition });
    const request: ChangeRequest = {
      idempotencyId: ids.idempotencyId,
      otherIds: ids.otherIds,
      body: body && toKeep(body),
      edit: input.edit,
      contentType,
      ttlMs,
      expiresAtMs,
      session,
      // The value must not be written, but a request that was applied before may be repeated. This condition never holds, and repeats
      // are answered before it is checked.
      condition: refused ? NO_VERSION : condition,
    };
    const { verdict, served } = await this.#requests.change(key, request, options);
    if (verdict.kind === 'key-reused')
      throw new MeridianError(
        'IDEMPOTENCY_KEY_REUSED',
        'This idempotency key belongs to an earlier change of this key, which was applied. This one was not. Read the key first: under a new idempotency key, the same change would be made twice.',
        { key: plainKeyOf(key) },
      );
    if (verdict.kind === 'too-many-requests')
      throw new MeridianError(
        'RATE_LIMITED',
        'This key was changed under too many idempotency keys within the last hour. Nothing was written. Try again later.',
        { key: plainKeyOf(key) },
      );
    if (refused && verdict.kind !== 'repeated') throw refused;
    const { writer } = verdict;
    const isDone = verdict.kind === 'changed' || verdict.kind === 'repeated';
    const vector = seenVersion(writer, verdict.version, isDone ? !value && !edit : !verdict.existed);
    const { version } = verdict;
    const etag = registerTag(namespace, version);
    const known = { key, context: { vector }, token: join(session, verdict.seen), stalenessMs: 0, etag, version };
    const head = this.#tokens.headOf(known, served, 'strong', startedAtMs);
    if (verdict.kind === 'condition-failed' || verdict.kind === 'exists')
      throw refusal(condition, verdict.kind, plainKeyOf(key), onlyIfAbsent, head);
    if (isEditRefusal(verdict.kind)) {
      const { code, message, figures } = refusedEdit(verdict.kind, plainKeyOf(key), verdict.counter);
      throw new RefusedError(code, message, figures, head);
    }
    return {
      head,
      existed: verdict.existed,
      timeMs: verdict.timeMs,
      // The first answer to a repeated request may have come from another region.
      region: (writer && this.#context.placement.regionOfWriter(storeNameOf(writer))) ?? served.region,
      expiresAtMs: verdict.expiresAtMs,
      counter: verdict.counter,
    };
  }

  #head(
    namespace: Namespace,
    key: RecordKey,
    value: RegisterValue | null,
    token: SessionToken,
    served: Served,
    stalenessMs: number | null,
    level: Level,
    startedAtMs: number,
  ) {
    const version = value?.version ?? 0;
    const etag = registerTag(namespace, version);
    const vector = seenVersion(value?.writer ?? null, version, isAbsent(value));
    const seen = { key, context: { vector }, token: afterRead(token, value), stalenessMs, etag, version };
    return this.#tokens.headOf(seen, served, level, startedAtMs);
  }
}

/**
 * Copies a value that is part of a larger buffer. The proposer remembers its last value of each key, and would otherwise keep the whole
 * request in memory, or Node's pool of small buffers.
 */
function toKeep(body: Uint8Array): Uint8Array {
  return body.buffer.byteLength > body.length + KEPT_BESIDE_BYTES_MAX ? new Uint8Array(body) : body;
}

/** Strong namespaces treat every level as strong, except for `eventual` if the client names it. */
export function levelIn(namespace: Namespace | undefined, options: RequestOptions): Level {
  if (namespace?.mode === 'strong') return isRelaxed(options) ? 'eventual' : 'strong';
  return options.level;
}

/** Whether the client itself has asked for less than a strong namespace promises. */
export function isRelaxed({ level, isDefaultLevel, maxStalenessMs }: RequestOptions): boolean {
  return level === 'eventual' && (isDefaultLevel !== true || maxStalenessMs !== undefined);
}

function isLive({ body, expiresAtMs }: RegisterValue, wallMs: number): boolean {
  return body !== null && (expiresAtMs === null || expiresAtMs > wallMs);
}

/** What the context of an answer says that the client has seen. */
function seenVersion(writer: StoreId | null, version: number, wasAbsent: boolean): VersionVector {
  if (writer === null) return EMPTY_VECTOR;
  const seen = new Map([[writer, version as Sequence]]);
  if (wasAbsent) seen.set(ABSENT_ENTRY, 1 as Sequence);
  return seen;
}

/** Later reads of a register never see less, so a session only keeps what the writer of the value had seen. */
function afterRead(token: SessionToken, value: RegisterValue | null): SessionToken {
  return value && value.session.size > 0 ? join(token, value.session) : token;
}

const EXISTS = 'The key has a value already, perhaps from an earlier try of this request.';

function refusal(
  condition: Condition,
  verdict: VerdictKind,
  key: string,
  onlyIfAbsent: boolean,
  head: AnswerHead,
): RefusedError {
  if (onlyIfAbsent && verdict === 'exists')
    return new RefusedError('KEY_EXISTS', `${EXISTS} Nothing was written.`, { key }, head);
  const what =
    verdict === 'exists'
      ? EXISTS
      : condition.kind === 'present'
        ? 'The key has no value.'
        : 'The key has changed since the version in the condition, perhaps by an earlier try of this request. Read it again.';
  return new RefusedError('CONDITION_FAILED', `${what} Nothing was written.`, { key }, head);
}
