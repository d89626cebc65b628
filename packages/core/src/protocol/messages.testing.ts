import type { Call, CallKind } from './calls.ts';
import type { Message } from './messages.ts';
import { decodeMessage, type WireMessage } from './wire.ts';

/** Whether a message is a request with a call of this kind. */
export function carries<Kind extends CallKind>(
  message: Message,
  kind: Kind,
): message is Message<'request'> & { readonly call: Call<Kind> } {
  return message.kind === 'request' && message.call.kind === kind;
}

/** Decodes a message that a node of this release has sent. */
export function decoded(wire: WireMessage): Message {
  const message = decodeMessage(wire);
  if (!message) throw new Error(`the message ${wire[0]} is unknown`);
  return message;
}
