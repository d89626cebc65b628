import { type HistoryEvent, OBSERVATIONS } from './event.ts';

/**
 * - `ok`: it took effect.
 * - `refused`: it did not take effect, because its condition did not hold at some moment.
 * - `failed`: it did not take effect, for another reason.
 * - `open`: it may have taken effect, may still do so, or never will.
 */
export type Outcome = 'ok' | 'refused' | 'failed' | 'open';

/** An operation, combined from its two events. */
export interface Operation {
  /** Its index in the order of invocations. */
  readonly id: number;
  readonly process: number;
  readonly f: string;
  readonly key: string;
  readonly input: unknown;
  readonly output: unknown;
  readonly outcome: Outcome;
  /** The positions of its events in the history. `returnedAt` is `Infinity` if it is open. */
  readonly calledAt: number;
  readonly returnedAt: number;
  readonly calledMs: number;
  readonly returnedMs: number;
  readonly error?: string | undefined;
  /** The tag of the response. */
  readonly tag?: string | undefined;
  /** The tag in the condition of the request. */
  readonly conditionTag?: string | undefined;
  readonly session?: string | undefined;
  readonly at?: string | undefined;
}

/** Combines invocations with their ends, in the order of invocations. An invocation without an end is open. */
export function operationsOf(events: readonly HistoryEvent[]): readonly Operation[] {
  const pending = new Map<number, number>();
  const operations: Operation[] = [];
  for (const [at, event] of events.entries()) {
    if (event.type === 'invoke') {
      pending.set(event.process, operations.length);
      operations.push(openOperation(operations.length, at, event));
      continue;
    }
    const id = pending.get(event.process);
    pending.delete(event.process);
    const operation = id === undefined ? undefined : operations[id];
    if (operation) operations[operation.id] = completed(operation, at, event);
  }
  return operations;
}

/** Groups operations by key, in the order of invocations. */
export function byKey(operations: readonly Operation[]): ReadonlyMap<string, readonly Operation[]> {
  return Map.groupBy(operations, ({ key }) => key);
}

function openOperation(id: number, at: number, event: HistoryEvent): Operation {
  return {
    id,
    process: event.process,
    f: event.f,
    key: event.key,
    input: event.value,
    output: null,
    outcome: 'open',
    calledAt: at,
    returnedAt: Number.POSITIVE_INFINITY,
    calledMs: event.time,
    returnedMs: Number.POSITIVE_INFINITY,
    conditionTag: event.tag,
    session: event.session,
    at: event.at,
  };
}

function completed(operation: Operation, at: number, { type, value, time, error, tag }: HistoryEvent): Operation {
  if (type === 'info') return { ...operation, error };
  const outcome = type === 'ok' ? 'ok' : error !== undefined && OBSERVATIONS.has(error) ? 'refused' : 'failed';
  return { ...operation, outcome, output: value, returnedAt: at, returnedMs: time, error, tag };
}
