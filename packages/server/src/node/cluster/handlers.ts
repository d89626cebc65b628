// The types of the handlers that subsystems register for peers' calls (RPCs) and one-way messages.

import type { NodeName } from '@meridian/core/base/ids';
import type { Call, CallKind, Result } from '@meridian/core/protocol/calls';
import type { Message, MessageKind } from '@meridian/core/protocol/messages';
import type { Deadline } from '../runtime/deadline.ts';
import type { Peer } from './peer.ts';

export type CallHandler<Kind extends CallKind = CallKind> = (
  call: Call<Kind>,
  from: NodeName,
  request: Message<'request'>,
  deadline: Deadline,
) => Promise<Result<Kind>>;

/** A subsystem's handlers for peers' calls, by call kind. A failure is returned to the caller with its error code. */
export type CallHandlers<Kinds extends CallKind = CallKind> = { readonly [Kind in Kinds]: CallHandler<Kind> };

/** These messages are consumed by the links or by the transport. */
type LinkLevelKind = 'fragment' | 'mark' | 'markSeen' | 'backlog' | 'echo' | 'origin';

export type MessageHandler<Kind extends MessageKind = MessageKind> = (message: Message<Kind>, peer: Peer) => void;

/** A subsystem's handlers for peers' messages, by message kind. */
export type MessageHandlers<Kinds extends MessageKind = Exclude<MessageKind, LinkLevelKind>> = {
  readonly [Kind in Kinds]: MessageHandler<Kind>;
};
