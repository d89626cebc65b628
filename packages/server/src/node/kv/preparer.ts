// The "prepare" stage of a write. It validates a commit's operations against their namespace, applies default TTLs,
// compresses values and checks the quota. In a commit of kind `each`, the operations succeed or fail independently. All
// other commits are *atomic*: one invalid operation fails them all.
//
// Two cases need extra care:
// - An *update* is a read-modify-write. Its commit carries `checks`: the result of its read of each key. The commit
//   applies only if all these keys are unchanged.
// - A retry of an applied write must get its original result, even if the quota has since filled up or the value's
//   expiry time has passed. Whether a request is a retry shows only at a later stage. So if it may be one, these two
//   errors are not raised here, but passed on as the operation's `pendingRejection`.

import { MeridianError } from '@meridian/core/base/errors';
import { recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { type Mutation, writtenValueOf } from '@meridian/core/record/mutation';
import type { RejectedOverlap } from '@meridian/core/record/write/unseen-writes';
import type { RunningRequest } from '../runtime/deadline.ts';
import { Conflict, type KeyReadResult, type PutValue } from '../service/key-values.ts';
import { mapMaybeAsync, type Outcome, toError, unwrapOutcome } from '../service/outcome.ts';
import type { WriteConditions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import type { ClientCommit, CommitOperation, PreparedOperation } from './commit.ts';
import { ensureExpiryIsStated, rejectedOverlapFor } from './context-rules.ts';
import type { QuotaCheck } from './quota-check.ts';
import type { Tokens } from './tokens.ts';
import { rejectionIfExpired, withDefaultTtl, withTtl } from './ttl.ts';
import { collapseToPutOrDelete } from './whole-mutation.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'upgrade' | 'valueCompressor'>;

type PreparedOutcomes = readonly Outcome<PreparedOperation>[];

/** The state that all operations of one commit share. */
interface CommitScope {
  readonly namespace: Namespace;
  readonly checks: ClientCommit['checks'];
  /** The session token that is stored with the values. */
  readonly session: VersionVector;
  readonly request: RunningRequest;
}

export class CommitPreparer {
  readonly #context: Dependencies;
  readonly #tokens: Tokens;
  readonly #quotaCheck: QuotaCheck;

  constructor(context: Dependencies, tokens: Tokens, quotaCheck: QuotaCheck) {
    this.#context = context;
    this.#tokens = tokens;
    this.#quotaCheck = quotaCheck;
  }

  /**
   * Returns the operations in order, followed by a check for each key that was read but is not written.
   * Returns a promise only if a large value is compressed, or the namespace has a quota.
   * @throws the first rejection of an atomic commit
   */
  prepareAll(
    namespace: Namespace,
    commit: ClientCommit,
    session: VersionVector,
    request: RunningRequest,
  ): PreparedOutcomes | Promise<PreparedOutcomes> {
    if (commit.kind === 'transaction' && namespace.mode !== 'strong') throw needsStrongNamespace(namespace);
    const scope = { namespace, checks: commit.checks, session, request };
    const prepared = mapMaybeAsync(withCheckOperations(commit), (operation) => this.#prepareOrFail(scope, operation));
    if (prepared instanceof Promise || namespace.quotaBytes !== undefined)
      return this.#withQuotaCheck(scope, commit, prepared);
    return withRejectionsApplied(prepared, commit, request);
  }

  #prepareOrFail(
    scope: CommitScope,
    operation: CommitOperation,
  ): Outcome<PreparedOperation> | Promise<Outcome<PreparedOperation>> {
    try {
      const prepared = this.#prepare(scope, operation);
      return prepared instanceof Promise ? prepared.catch(toError) : prepared;
    } catch (thrown) {
      return toError(thrown);
    }
  }

  #prepare(scope: CommitScope, clientOperation: CommitOperation): PreparedOperation | Promise<PreparedOperation> {
    const { namespace, checks, request } = scope;
    // Only an update has `found`, the result of its read of this key.
    const found = checks?.get(clientOperation.key);
    const asked =
      found && namespace.mode === 'strong' ? this.#asPutOrDelete(namespace, clientOperation, found) : clientOperation;
    const { action } = asked;
    // The actions 'get' and 'check' write nothing, so they have neither a mutation nor a rejection.
    if (typeof action === 'string') return this.#buildOperation(scope, asked, found, undefined, undefined, undefined);

    // The client wants the write to fail if the key has changed since its read. Only a context identifies that read.
    const rejectsOverlap = rejectedOverlapFor(asked, action, request, this.#context.upgrade);
    if (rejectsOverlap && asked.context === undefined) throw overlapNeedsContext();
    if (namespace.mode !== 'strong') rejectInEventual(action, asked.context, request.conditions);
    if (namespace.mode !== 'strong' && request.level === 'strong' && dependsOnOrder(action, rejectsOverlap))
      throw levelCannotOrder(namespace);
    const value = writtenValueOf(action);
    const rejection = value && rejectionIfExpired(value, this.#context.clusterClock);
    // The value has expired between the update's read and now. A conflict makes the update run again, and find the key
    // without a value.
    if (rejection && checks) throw new Conflict();
    if (rejection && !mayBeRetry(request)) throw rejection;
    const mutation = this.#toStoredMutation(namespace, action);
    return mutation instanceof Promise
      ? mutation.then((compressed) => this.#buildOperation(scope, asked, found, compressed, rejection, rejectsOverlap))
      : this.#buildOperation(scope, asked, found, mutation, rejection, rejectsOverlap);
  }

  #buildOperation(
    { namespace, session }: CommitScope,
    uncompressed: CommitOperation,
    found: KeyReadResult | undefined,
    mutation: Mutation | undefined,
    rejection: MeridianError | undefined,
    rejectsOverlap: RejectedOverlap | undefined,
  ): PreparedOperation {
    const key = recordKey(namespace.id, uncompressed.key);
    // An update's context comes from its own read on this node. Other writes bring a signed token from the client.
    const context = found ? found.head.unsignedContext : this.#tokens.decodeContext(key, uncompressed.context);
    const { action } = uncompressed;
    if (context && !found && typeof action === 'object' && action.kind === 'put')
      ensureExpiryIsStated(action.value, context, namespace, this.#context.upgrade);
    const update = found && {
      hadValue: found.values.length > 0,
      edits: uncompressed.edits?.map((edit) => withDefaultTtl(edit, namespace)) ?? [],
    };
    return {
      key,
      mutation,
      context,
      session,
      update,
      rejectsOverlap,
      uncompressed,
      pendingRejection: rejection,
    };
  }

  /**
   * Computes the result of an update's action and edits (partial updates), as one put or delete. That is safe for a
   * strong key, because the commit fails if the key has changed since the read.
   */
  #asPutOrDelete(namespace: Namespace, operation: CommitOperation, { values }: KeyReadResult): CommitOperation {
    const { key, action, edits = [] } = operation;
    if (typeof action === 'string' || action.kind === 'create') return operation;
    const updated = action.kind === 'edit' ? { edits: [action.edit, ...edits] } : { mutation: action, edits };
    return { key, action: collapseToPutOrDelete(this.#context, { namespace, key, currentValue: values[0] }, updated) };
  }

  #toStoredMutation(namespace: Namespace, asked: Mutation<PutValue>): Mutation | Promise<Mutation> {
    if (asked.kind === 'delete') return asked;
    if (asked.kind === 'edit') return { kind: 'edit', edit: withDefaultTtl(asked.edit, namespace) };
    const { valueCompressor, clusterClock } = this.#context;
    const { kind, value } = asked;
    const compressed = valueCompressor.compress(value);
    return compressed instanceof Promise
      ? compressed.then((compressedValue) => ({
          kind,
          value: withTtl(compressedValue, value, namespace, clusterClock),
        }))
      : { kind, value: withTtl(compressed, value, namespace, clusterClock) };
  }

  /** Checks the quota. The operations of an atomic commit must fit together, and can use the space that it frees. */
  async #withQuotaCheck(
    { namespace, request }: CommitScope,
    commit: ClientCommit,
    preparing: PreparedOutcomes | Promise<PreparedOutcomes>,
  ): Promise<PreparedOutcomes> {
    const prepared = await preparing;
    const valid = prepared.filter((operation): operation is PreparedOperation => !(operation instanceof Error));
    const groups = commit.kind === 'each' ? valid.map((operation) => [operation]) : [valid];
    const writesIdempotencyRecord = commit.kind === 'transaction' && request.conditions?.idempotencyKey !== undefined;
    const checking = groups.map(async (group) => {
      const rejection = await this.#quotaCheck.checkOperations(namespace, group, request, writesIdempotencyRecord);
      for (const operation of group) operation.pendingRejection ??= rejection;
    });
    await Promise.all(checking);
    return withRejectionsApplied(prepared, commit, request);
  }
}

function withCheckOperations({ operations, checks }: ClientCommit): readonly CommitOperation[] {
  if (!checks) return operations;
  if (checks.size === operations.length && operations.every(({ key }) => checks.has(key))) return operations;
  const unwrittenKeys = new Set(checks.keys());
  for (const { key } of operations) unwrittenKeys.delete(key);
  return [...operations, ...Array.from(unwrittenKeys, (key) => ({ key, action: 'check' as const }))];
}

/**
 * Turns each pending rejection into its operation's failure, unless the request may be a retry.
 * @throws the first failure of an atomic commit
 */
function withRejectionsApplied(
  prepared: PreparedOutcomes,
  { kind }: ClientCommit,
  request: RunningRequest,
): PreparedOutcomes {
  if (prepared.every(isAccepted)) return prepared;
  return prepared.map((operation) => {
    const outcome =
      operation instanceof Error || mayBeRetry(request) ? operation : (operation.pendingRejection ?? operation);
    return kind === 'each' ? outcome : unwrapOutcome(outcome);
  });
}

function mayBeRetry({ conditions, writeId }: RunningRequest): boolean {
  return conditions?.idempotencyKey !== undefined || writeId?.isRetry === true;
}

function isAccepted(operation: Outcome<PreparedOperation>): boolean {
  return !(operation instanceof Error) && operation.pendingRejection === undefined;
}

/**
 * Rejects what an eventual namespace cannot do: preconditions, idempotency keys and counter bounds, which only one
 * replica would check. Also rejects a delete with an empty context, which has seen no value to delete.
 */
function rejectInEventual(
  mutation: Mutation<PutValue>,
  contextText: string | undefined,
  conditions: WriteConditions | undefined,
): void {
  if (conditions) {
    const isAboutIdempotencyKey = conditions.ifMatch === undefined && conditions.ifNoneMatch === undefined;
    const headerNames = isAboutIdempotencyKey ? '"Idempotency-Key"' : '"If-Match" and "If-None-Match"';
    const advice = isAboutIdempotencyKey || conditions.ifMatch !== undefined ? 'Use' : 'Create with POST, or use';
    throw new MeridianError(
      'CONDITION_NEEDS_STRONG_NAMESPACE',
      `In an eventual namespace ${headerNames} would be checked against one replica only. ${advice} a namespace of mode strong.`,
    );
  }
  if (
    mutation.kind === 'edit' &&
    mutation.edit.kind === 'increment' &&
    (mutation.edit.min ?? mutation.edit.max) !== undefined
  )
    throw new MeridianError(
      'CONDITION_NEEDS_STRONG_NAMESPACE',
      'In an eventual namespace each region counts by itself, so "min" and "max" cannot be enforced. Nothing was written. Use a namespace of mode strong.',
    );
  if (mutation.kind === 'delete' && contextText === '')
    throw new MeridianError(
      'INVALID_CONTEXT',
      'The causal context of this delete is empty, which means that your read found no value to delete. Nothing was deleted. Read the key again, and decide based on its current value.',
    );
}

/** Whether a write is a create, an increment, or the write of a client's read-modify-write. */
function dependsOnOrder(mutation: Mutation<PutValue>, rejectsOverlap: RejectedOverlap | undefined): boolean {
  const isIncrement = mutation.kind === 'edit' && mutation.edit.kind.startsWith('increment');
  return mutation.kind === 'create' || isIncrement || Boolean(rejectsOverlap);
}

function levelCannotOrder({ name }: Namespace): MeridianError {
  return new MeridianError(
    'CONDITION_NEEDS_STRONG_NAMESPACE',
    `The namespace "${name}" is eventual, so two regions could both succeed with a create, an increment, an update or a write with a context, even at the level strong. Nothing was written. Use a namespace of mode strong, or accept that with the level quorum.`,
  );
}

function needsStrongNamespace({ name }: Namespace): MeridianError {
  return new MeridianError(
    'CONDITION_NEEDS_STRONG_NAMESPACE',
    `The namespace "${name}" is eventual, so each region writes independently. Nothing was done. Transactions need a namespace of mode strong.`,
  );
}

function overlapNeedsContext(): MeridianError {
  return new MeridianError(
    'INVALID_PARAMETER',
    'A write with "Meridian-Overlap" needs the causal context of your earlier read to detect concurrent changes. Nothing was written. Send it in "Meridian-Context", or an empty context if the read found no value.',
    { parameter: 'Meridian-Overlap' },
  );
}
