import { type ErrorCode, MeridianError } from '@meridian/core/base/errors';
import type { Meter } from '../../ports/meter.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { roundMs } from '../runtime/timing.ts';
import { type KeyOperation, type KeyOperationResult, type Receipt, RejectedError } from '../service/key-values.ts';
import type { Outcome } from '../service/outcome.ts';
import type { Level } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import type { ClientCommit, CommitResult } from './commit.ts';
import type { Demand } from './demand.ts';
import { SLOW_FROM_MS, type SlowRequests } from './slow-requests.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clusterClock' | 'metrics'>;

export interface EndedOperation {
  /** The operation's name in the metrics, such as `get`. */
  readonly operation: string;
  readonly namespace: string;
  readonly level: Level;
  /** `ok`, or the error code from `errorCodeOf`. */
  readonly outcome: string;
  /** The result's metadata. Its `hops`, the calls to other nodes, are used only if the operation was slow or traced. */
  readonly head?: { readonly receipt: Pick<Receipt, 'hops'> } | undefined;
  /** How many keys had this outcome. The default is 1. */
  readonly count?: number | undefined;
}

/** The errors with which a single key can fail a whole step (an atomic multi-key operation). */
const REJECTIONS_OF_ONE_KEY: ReadonlySet<string> = new Set<ErrorCode>([
  'QUOTA_EXCEEDED',
  'RATE_LIMITED',
  'VALUE_TOO_LARGE',
  'WRONG_TYPE',
]);

/** Outcomes that describe the key's state, and indicate no problem with the request or the cluster. */
const NORMAL_OUTCOMES: ReadonlySet<string> = new Set(['ok', 'KEY_NOT_FOUND', 'KEY_EXISTS', 'CONDITION_FAILED']);

/** Records each key operation when it ends: in the metrics, and in the list of slow requests if it was slow. */
export class OperationRecorder {
  readonly #context: Dependencies;
  readonly #meter: Meter | undefined;
  readonly #slowRequests: SlowRequests;
  /** The client load on this node: operation counts per namespace, and the hottest keys. */
  readonly demand: Demand;

  constructor(context: Dependencies, meter: Meter | undefined, slowRequests: SlowRequests, demand: Demand) {
    this.demand = demand;
    this.#context = context;
    this.#meter = meter;
    this.#slowRequests = slowRequests;
  }

  record({ requestId, traceId, trace, deadline, isRetriedInParts }: RunningRequest, ended: EndedOperation): void {
    const { operation, namespace, level, outcome, head, count = 1 } = ended;
    // `isRetriedInParts` means that the caller will retry a rejected multi-key operation in smaller parts. No client
    // sees that rejection, so it is not recorded.
    if (isRetriedInParts && REJECTIONS_OF_ONE_KEY.has(outcome)) return;
    const { catalog, clusterClock, metrics } = this.#context;
    const tookMs = deadline.spentMs;
    if (outcome === 'OUTCOME_UNKNOWN') metrics.outcomesUnknown += count;
    this.#meter?.recordOperation(operation, level, outcome, tookMs, count);
    this.demand.countOperations(
      namespace,
      !NORMAL_OUTCOMES.has(outcome) ? 'failed' : operation === 'get' || operation === 'list' ? 'read' : 'write',
      count,
    );
    if (trace) {
      trace.addHops(head?.receipt.hops ?? [], deadline.startedAtMs);
      trace.attributes = { 'meridian.namespace': catalog.get(namespace)?.name, 'meridian.level': level };
    }
    if (tookMs < SLOW_FROM_MS) return;
    const slow = {
      requestId,
      traceId,
      atMs: Math.floor(clusterClock.wallMs()),
      operation,
      namespace: catalog.get(namespace) ? namespace : null,
      level,
      outcome,
      tookMs: roundMs(tookMs),
      hops: head?.receipt.hops ?? [],
    };
    this.#slowRequests.add(slow, count);
  }

  /**
   * Records a commit. It is recorded as one operation if it is a transaction, the read or the write of a multi-key
   * read-modify-write, or a step that failed. In any other commit, each key is recorded as an operation.
   */
  recordCommit(
    request: RunningRequest,
    namespace: string,
    commit: ClientCommit,
    { outcomes, failure }: CommitResult,
  ): void {
    const { catalog, metrics } = this.#context;
    const { kind, checks, operations } = commit;
    for (const { key } of operations) this.demand.sampleKeyAccess(namespace, key);
    // Look the namespace up only now, because this node may have learned of it during the request.
    const level = catalog.get(namespace)?.mode === 'strong' ? 'strong' : request.level;
    // `forUpdate` marks the read of a read-modify-write, and `checks` marks its write.
    if (kind === 'transaction' || (kind === 'step' && (checks || commit.forUpdate || failure))) {
      // An action that is a string ('get' or 'check') writes nothing.
      if (!failure && operations.some(({ action }) => typeof action !== 'string')) metrics.writesAcknowledged += 1;
      this.record(request, {
        operation: 'transaction',
        namespace,
        level,
        outcome: failure ? errorCodeOf(failure) : 'ok',
      });
      return;
    }
    // Consecutive operations with the same outcome are recorded together.
    for (let at = 0, count = 1; at < operations.length; at++, count++) {
      const operation = nameOf(operations[at] as KeyOperation);
      const result = outcomes[at] as Outcome<KeyOperationResult>;
      const outcome = outcomeOf(result);
      if (operation !== 'get' && outcome === 'ok') metrics.writesAcknowledged += 1;
      if (!(result instanceof Error)) request.trace?.addHops(result.head.receipt.hops, request.deadline.startedAtMs);
      const next = operations[at + 1];
      if (next && nameOf(next) === operation && outcomeOf(outcomes[at + 1]) === outcome) continue;
      const head = result instanceof Error ? (result instanceof RejectedError ? result.head : undefined) : result.head;
      this.record(request, { operation, namespace, level, outcome, head, count });
      count = 0;
    }
  }
}

function outcomeOf(result: Outcome<unknown>): string {
  return result instanceof Error ? errorCodeOf(result) : 'ok';
}

/** The name of an operation in metrics and logs. An *edit* is a partial update, such as an increment. */
function nameOf({ action }: KeyOperation): string {
  if (typeof action === 'string') return 'get';
  if (action.kind !== 'edit') return action.kind;
  return action.edit.kind === 'increment-fields' ? 'increment' : action.edit.kind;
}

export function errorCodeOf(error: unknown): string {
  return error instanceof MeridianError ? error.code : 'INTERNAL';
}
