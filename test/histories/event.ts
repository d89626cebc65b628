/** Each operation has two events: its invocation, and one of the other types for its end. */
export type EventType = 'invoke' | 'ok' | 'fail' | 'info';

/**
 * One line of a history.
 * - `invoke`: the client is about to send the request. `value` is the input.
 * - `ok`: the operation took effect between its invocation and this event. `value` is the output.
 * - `fail`: the operation did not take effect, and never will. If `error` is one of `OBSERVATIONS`, its condition did
 * not hold at some moment in between.
 * - `info`: it is unknown whether the operation took effect, or still will. Its process does nothing more.
 */
export interface HistoryEvent {
  /** A client that runs one operation at a time. */
  readonly process: number;
  readonly type: EventType;
  readonly f: string;
  readonly key: string;
  /** A JSON value. For reads, `null` means that the key had no value. */
  readonly value: unknown;
  /**
   * Milliseconds since the start of the history, by a monotonic clock. Only the order of the lines matters to the
   * checks.
   */
  readonly time: number;
  /** The error code of `fail` and `info`. */
  readonly error?: string;
  /** The entity tag of the response, or the one in the condition of the request. */
  readonly tag?: string;
  /** The session of the operation. It may continue in another process. */
  readonly session?: string;
  /** The region that got the request. */
  readonly at?: string;
}

/** Errors that say something about the key: the condition of the request did not hold. */
export const OBSERVATIONS: ReadonlySet<string> = new Set(['CONDITION_FAILED', 'KEY_EXISTS', 'KEY_NOT_FOUND']);

const TYPES: ReadonlySet<string> = new Set(['invoke', 'ok', 'fail', 'info']);
const FIELDS: ReadonlySet<string> = new Set([
  'process',
  'type',
  'f',
  'key',
  'value',
  'time',
  'error',
  'tag',
  'session',
  'at',
]);
const OPTIONAL_TEXTS = ['error', 'tag', 'session', 'at'] as const;

/** An invalid history. The message begins with the number of the line, counted from 1. */
export class HistoryProblem extends Error {
  override readonly name = 'HistoryProblem';
}

/** The event as one line, without a line end. */
export function lineOf({ process, type, f, key, value, time, ...more }: HistoryEvent): string {
  return JSON.stringify({ process, type, f, key, value: value ?? null, time, ...more });
}

/** @throws HistoryProblem if the text is not a valid event */
export function eventOf(text: string): HistoryEvent {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    throw new HistoryProblem('is not JSON');
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed))
    throw new HistoryProblem('is not an object');
  const event = parsed as Partial<HistoryEvent> & Record<string, unknown>;
  const unknown = Object.keys(event).find((field) => !FIELDS.has(field));
  if (unknown !== undefined) throw new HistoryProblem(`has the unknown field ${JSON.stringify(unknown)}`);
  if (!Number.isSafeInteger(event.process) || Number(event.process) < 0)
    throw new HistoryProblem('needs a process: a whole number from 0');
  if (!TYPES.has(String(event.type))) throw new HistoryProblem(`needs a type: one of ${[...TYPES].join(', ')}`);
  for (const field of ['f', 'key'] as const) {
    if (typeof event[field] !== 'string' || event[field] === '') throw new HistoryProblem(`needs a text as ${field}`);
  }
  if (!('value' in event)) throw new HistoryProblem('needs a value');
  if (!Number.isFinite(event.time) || Number(event.time) < 0) throw new HistoryProblem('needs a time in milliseconds');
  for (const field of OPTIONAL_TEXTS) {
    if (field in event && typeof event[field] !== 'string') throw new HistoryProblem(`needs a text as ${field}`);
  }
  return parsed as HistoryEvent;
}
