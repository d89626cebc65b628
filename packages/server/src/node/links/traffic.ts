// Classifies peer messages in two ways. The *traffic category* is for metrics. The *flow* selects a queue in the bulk
// lane, the low-priority part of a connection for replication data and large messages. The flows share that lane's
// bandwidth. In both classifications, `channels` means publish and subscribe.

import type { CallKind } from '@meridian/core/protocol/calls';
import type { Message, MessageKind } from '@meridian/core/protocol/messages';
import type { Traffic } from '../service/status.ts';

/** The traffic category of each call and its response. */
export const TRAFFIC_OF_CALL: Readonly<Record<CallKind, Traffic>> = {
  merge: 'replication',
  register: 'consensus',
  lease: 'consensus',
  renewLeases: 'consensus',
  endLease: 'consensus',
  tombstones: 'consensus',
  inspect: 'consensus',
  resolve: 'consensus',
  scan: 'scans',
  scanBack: 'scans',
  fetch: 'scans',
  digests: 'scans',
  removed: 'scans',
  absent: 'scans',
  reportLacked: 'scans',
  startRefill: 'scans',
  ensureVoting: 'scans',
  keepOldRows: 'scans',
  dropOldRows: 'scans',
  previewDrop: 'scans',
  accusations: 'scans',
  clearAccusation: 'scans',
  watch: 'watches',
  read: 'requests',
  readMany: 'requests',
  readStep: 'requests',
  write: 'requests',
  writeMany: 'requests',
  writeStep: 'requests',
  consult: 'requests',
  change: 'requests',
  transact: 'requests',
  latest: 'requests',
  status: 'requests',
  describe: 'requests',
  backup: 'requests',
  cut: 'requests',
  subscribers: 'requests',
};

/** The traffic category of a message. A response does not identify the kind of its call, so its sender should supply the category. */
export function trafficCategoryOf(message: Message): Traffic {
  switch (message.kind) {
    case 'request':
      return TRAFFIC_OF_CALL[message.call.kind];
    case 'response':
    case 'cancel':
      return 'requests';
    case 'follow':
    case 'unfollow':
    case 'replicationBatch':
    case 'applied':
    case 'committed':
      return 'replication';
    case 'chosen':
    case 'decided':
      return 'consensus';
    case 'published':
      return 'channels';
    default:
      return 'heartbeat';
  }
}

/**
 * The flows that share the bulk lane. Messages of the replication stream keep their order, and so do
 * channel messages. A short request or response may overtake a long one.
 */
export const FLOW = { stream: 0, channels: 1, requests: 2, responses: 3 } as const;
export type Flow = (typeof FLOW)[keyof typeof FLOW];
export const FLOWS: readonly Flow[] = Object.values(FLOW);

/** The flow of a message in the bulk lane, or `undefined` if it is urgent. */
export function flowOf(kind: MessageKind, isLarge: boolean): Flow | undefined {
  if (kind === 'replicationBatch') return FLOW.stream;
  if (kind === 'published') return FLOW.channels;
  if (!isLarge) return undefined;
  if (kind === 'request') return FLOW.requests;
  return kind === 'response' ? FLOW.responses : undefined;
}
