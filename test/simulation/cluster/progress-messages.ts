import type { Message, MessageKind } from '@meridian/core/protocol/messages';

const PROGRESS: readonly MessageKind[] = ['ping', 'pong', 'mark', 'markSeen', 'follow', 'applied'];

/** Heartbeats and reports of progress do not count as the cost of a request, because their number depends on when the timers fire. */
export function isOnlyProgress(message: Message): boolean {
  return message.kind === 'replicationBatch' ? message.rows.length === 0 : PROGRESS.includes(message.kind);
}
