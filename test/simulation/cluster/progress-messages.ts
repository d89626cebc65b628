import { KIND } from '@meridian/core/protocol/message-fields';
import {
  APPLIED,
  FOLLOW,
  MARK,
  MARK_SEEN,
  type Message,
  PING,
  PONG,
  REPLICATION_BATCH,
  REPLICATION_BATCH_FIELD,
} from '@meridian/core/protocol/messages';

const PROGRESS: readonly number[] = [PING, PONG, MARK, MARK_SEEN, FOLLOW, APPLIED];

/** Heartbeats and reports of progress do not count as the cost of a request, because their number depends on when the timers fire. */
export function isOnlyProgress(message: Message): boolean {
  return message[KIND] === REPLICATION_BATCH
    ? message[REPLICATION_BATCH_FIELD.rows].length === 0
    : PROGRESS.includes(message[KIND]);
}
