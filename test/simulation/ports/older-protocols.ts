import { KIND } from '@meridian/core/protocol/message-fields';
import { type Message, REQUEST, REQUEST_FIELD } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';

/** How many kinds of messages and calls each protocol version has. They are not imported, so that a wrong number in the product is noticed. */
export const KINDS_BY_VERSION: Readonly<Record<number, { readonly messages: number; readonly calls: number }>> = {
  18: { messages: 20, calls: 30 },
  19: { messages: 20, calls: 30 },
};

const UNKNOWN_KIND = 1_000;

/**
 * A simulated node of an earlier release runs today's code, and would understand every message. So this gives a later message or call a kind
 * that no version knows. The receiver then skips the message, or rejects the call, as the real release does.
 */
export function asSeenBy(version: number, message: Message): Message {
  const kinds = version < PROTOCOL_VERSION ? KINDS_BY_VERSION[version] : undefined;
  if (!kinds) return message;
  if (message[KIND] >= kinds.messages) return [UNKNOWN_KIND] as unknown as Message;
  if (message[KIND] !== REQUEST || message[REQUEST_FIELD.call][KIND] < kinds.calls) return message;
  return (message as readonly unknown[]).with(REQUEST_FIELD.call, [UNKNOWN_KIND]) as unknown as Message;
}
