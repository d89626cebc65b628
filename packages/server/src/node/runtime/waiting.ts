// Load shedding for the queues in which strong writes and transactions wait for their keys.

import type { Deadline } from './deadline.ts';

/** A request in a key's queue. */
export interface QueuedRequest {
  readonly deadline: Deadline;
  /** The time left until the request's deadline when it arrived. */
  readonly leftOnArrivalMs: number;
}

/**
 * Whether the request at the head of a queue should be rejected in favour of `last`, the newest request. That is so if
 * it has used over two thirds of its time, and `last` has more than twice as much time left. After a brief stall, a
 * queue would otherwise keep serving only requests that are about to time out. Those requests fail, and meanwhile the
 * next ones age just as much.
 */
export function hasWaitedTooLong(
  { deadline: { leftMs }, leftOnArrivalMs }: QueuedRequest,
  last: QueuedRequest,
): boolean {
  return 3 * leftMs < leftOnArrivalMs && 2 * leftMs < last.deadline.leftMs;
}
