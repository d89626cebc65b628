// The types of the handlers that subsystems register for peers' calls (RPCs) and one-way messages.

import type { NodeName } from '@meridian/core/base/ids';
import type { Call, CallKind } from '@meridian/core/protocol/calls';
import type { KIND } from '@meridian/core/protocol/message-fields';
import type {
  BACKLOG,
  ECHO,
  FRAGMENT,
  MARK,
  MARK_SEEN,
  Message,
  MessageKind,
  ORIGIN,
  Request,
} from '@meridian/core/protocol/messages';
import type { Deadline } from '../runtime/deadline.ts';
import type { Peer } from './peer.ts';

export type CallHandler<HandledCall extends Call = Call> = (
  call: HandledCall,
  from: NodeName,
  request: Request,
  deadline: Deadline,
) => Promise<unknown>;

/** A subsystem's handlers for peers' calls, by call kind. A failure is returned to the caller with its error code. */
export type CallHandlers<Kinds extends CallKind = CallKind> = {
  readonly [Kind in Kinds]: CallHandler<Extract<Call, { readonly [KIND]: Kind }>>;
};

/** These messages are consumed by the links or by the transport. */
type LinkLevelKind = typeof FRAGMENT | typeof MARK | typeof MARK_SEEN | typeof BACKLOG | typeof ECHO | typeof ORIGIN;

export type MessageHandler<HandledMessage extends Message = Message> = (message: HandledMessage, peer: Peer) => void;

/** A subsystem's handlers for peers' messages, by message kind. */
export type MessageHandlers<Kinds extends MessageKind = Exclude<MessageKind, LinkLevelKind>> = {
  readonly [Kind in Kinds]: MessageHandler<Extract<Message, { readonly [KIND]: Kind }>>;
};
