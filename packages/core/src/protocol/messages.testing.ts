import type { Call, CallKind } from './calls.ts';
import { KIND } from './message-fields.ts';
import { type Message, REQUEST, REQUEST_FIELD, type Request } from './messages.ts';

type RequestWith<Kind extends CallKind> = Request & {
  readonly [REQUEST_FIELD.call]: Extract<Call, { readonly [KIND]: Kind }>;
};

/** Whether a message is a REQUEST with a call of this kind. */
export function carries<Kind extends CallKind>(message: Message, kind: Kind): message is RequestWith<Kind> {
  return message[KIND] === REQUEST && message[REQUEST_FIELD.call][KIND] === kind;
}
