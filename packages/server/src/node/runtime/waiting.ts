import type { Deadline } from './deadline.ts';

/** A request in the queue of a key. */
export interface QueuedRequest {
  readonly deadline: Deadline;
  /** What was left of its time when it came. */
  readonly hadMs: number;
}

/**
 * Whether a request at the head of a queue should be refused in favour of `last`. After a hiccup, a queue would otherwise go on serving
 * only those whose time is nearly over. They fail, and meanwhile the next ones grow as old.
 */
export function hasWaitedTooLong({ deadline: { leftMs }, hadMs }: QueuedRequest, last: QueuedRequest): boolean {
  return 3 * leftMs < hadMs && 2 * leftMs < last.deadline.leftMs;
}
