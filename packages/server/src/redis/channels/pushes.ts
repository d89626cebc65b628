// Encodes what the Redis server pushes to a subscriber: pub/sub messages, and confirmations of its subscriptions.

import type { Delivery } from '../../node/service/channels.ts';
import { LARGE_BYTES } from '../limits.ts';
import { bytesToBinaryString, type OutputPart } from '../protocol/output.ts';
import type { Protocol } from '../protocol/replies.ts';

/** The interface for pushing data to a connection, outside the replies to its commands. */
export interface PushTarget {
  /** Returns `false` if the connection is ending, or was closed because its client does not read. */
  push(parts: readonly OutputPart[]): boolean;
  /** Flushes what has been pushed, and then closes the connection. */
  end(): void;
}

const bulkString = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const pushHeader = (protocol: Protocol, length: number): string => `${protocol === 3 ? '>' : '*'}${length}\r\n`;

/** Encodes the confirmation that a command such as `SUBSCRIBE` sends for each name. `count` is the client's number of subscriptions. */
export function encodeConfirmation(
  protocol: Protocol,
  command: string,
  name: string | undefined,
  count: number,
): string {
  const nullReply = protocol === 3 ? '_\r\n' : '$-1\r\n';
  return `${pushHeader(protocol, 3)}${bulkString(command)}${name === undefined ? nullReply : bulkString(name)}:${count}\r\n`;
}

/** Encodes a batch of messages. Large bodies become separate output parts, so that they are not copied. */
function encodeMessages(protocol: Protocol, { channel, pattern, bodies }: Delivery): readonly OutputPart[] {
  const kind =
    pattern === undefined
      ? pushHeader(protocol, 3) + bulkString(channel.kind === 'shard' ? 'smessage' : 'message')
      : pushHeader(protocol, 4) + bulkString('pmessage') + bulkString(pattern);
  const head = kind + bulkString(channel.name);
  const parts: OutputPart[] = [];
  let texts: string[] = [];
  for (const body of bodies) {
    texts.push(head, `$${body.length}\r\n`);
    if (body.length < LARGE_BYTES) texts.push(bytesToBinaryString(body));
    else {
      parts.push(texts.join(''), body);
      texts = [];
    }
    texts.push('\r\n');
  }
  parts.push(texts.join(''));
  return parts;
}

const ENCODED = {
  2: new WeakMap<Delivery, readonly OutputPart[]>(),
  3: new WeakMap<Delivery, readonly OutputPart[]>(),
};

/** Encodes a delivery once for all its subscribers. */
export function encodeDeliveryCached(protocol: Protocol, delivery: Delivery): readonly OutputPart[] {
  let parts = ENCODED[protocol].get(delivery);
  if (!parts) {
    parts = encodeMessages(protocol, delivery);
    ENCODED[protocol].set(delivery, parts);
  }
  return parts;
}
