// Groups pub/sub messages into *runs*: consecutive messages on one channel. `Relay` sends runs to other nodes, and
// `Subscriptions` delivers them to local clients.

import type { NamespaceId } from '@meridian/core/base/ids';
import type { Channel } from '../service/channels.ts';

/** Once a run has reached this size, further messages start a new run. */
export const RUN_BYTES = 64 * 1024;
/**
 * The approximate memory overhead of a message, in addition to its channel name and body. Counting it also limits the number of empty
 * messages in a run, which could otherwise exceed the protocol's limits.
 */
const MESSAGE_OVERHEAD_BYTES = 64;

/** A batch of consecutive messages on one channel. They are matched, encoded and sent together. */
export interface MessageRun {
  readonly namespace: NamespaceId;
  readonly channel: Channel;
  readonly bodies: Uint8Array[];
  bytes: number;
}

/** Whether the next message may be added to this run. */
export function canAppendToRun(run: MessageRun, namespace: NamespaceId, { kind, name }: Channel): boolean {
  return run.bytes < RUN_BYTES && run.namespace === namespace && run.channel.name === name && run.channel.kind === kind;
}

/** Adds a message to the run, and returns the number of bytes that the message counts towards size limits. */
export function appendToRun(run: MessageRun, body: Uint8Array): number {
  const bytes = bytesOfMessage(run.channel.name, body);
  run.bodies.push(body);
  run.bytes += bytes;
  return bytes;
}

export function bytesOfMessage(channel: string, body: Uint8Array): number {
  return MESSAGE_OVERHEAD_BYTES + channel.length + body.length;
}
