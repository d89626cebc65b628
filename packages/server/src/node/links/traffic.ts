// Classifies peer messages in two ways. The *traffic category* is for metrics. The *flow* selects a queue in the bulk
// lane, the low-priority part of a connection for replication data and large messages. The flows share that lane's
// bandwidth. In both classifications, `channels` means publish and subscribe.

import * as calls from '@meridian/core/protocol/calls';
import { KIND } from '@meridian/core/protocol/message-fields';
import * as wire from '@meridian/core/protocol/messages';
import type { Traffic } from '../service/status.ts';

/** The traffic category of a call and its response. */
export function trafficCategoryOfCall(call: calls.Call): Traffic {
  switch (call[KIND]) {
    case calls.MERGE:
      return 'replication';
    case calls.REGISTER:
    case calls.LEASE:
    case calls.RENEW_LEASES:
    case calls.END_LEASE:
    case calls.TOMBSTONES:
    case calls.INSPECT:
    case calls.RESOLVE:
      return 'consensus';
    case calls.SCAN:
    case calls.SCAN_BACK:
    case calls.FETCH:
    case calls.DIGESTS:
    case calls.ABSENT:
    case calls.REMOVED:
      return 'scans';
    case calls.WATCH:
      return 'watches';
    default:
      return 'requests';
  }
}

/** The traffic category of a message. A response does not identify the kind of its call, so its sender should supply the category. */
export function trafficCategoryOf(message: wire.Message): Traffic {
  switch (message[KIND]) {
    case wire.REQUEST:
      return trafficCategoryOfCall(message[wire.REQUEST_FIELD.call]);
    case wire.RESPONSE:
    case wire.CANCEL:
      return 'requests';
    case wire.FOLLOW:
    case wire.UNFOLLOW:
    case wire.REPLICATION_BATCH:
    case wire.APPLIED:
    case wire.COMMITTED:
      return 'replication';
    case wire.CHOSEN:
    case wire.DECIDED:
      return 'consensus';
    case wire.PUBLISHED:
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
export function flowOf([kind]: wire.Message, isLarge: boolean): Flow | undefined {
  if (kind === wire.REPLICATION_BATCH) return FLOW.stream;
  if (kind === wire.PUBLISHED) return FLOW.channels;
  if (!isLarge) return undefined;
  if (kind === wire.REQUEST) return FLOW.requests;
  return kind === wire.RESPONSE ? FLOW.responses : undefined;
}
