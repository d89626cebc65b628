import type { NodeName } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import type { BACKLOG, ECHO, FRAGMENT, MARK, MARK_SEEN, Message, Request } from '@meridian/core/protocol/messages';
import type { Deadline } from '../runtime/deadline.ts';
import type { Peer } from './peer.ts';

export type CallHandler<Asked extends Call = Call> = (
  call: Asked,
  from: NodeName,
  request: Request,
  deadline: Deadline,
) => Promise<unknown>;

/** How a subsystem answers the calls of peers, by their kind. A failure is returned to the caller with its error code. */
export type CallHandlers<Kinds extends Call[0] = Call[0]> = {
  readonly [Kind in Kinds]: CallHandler<Extract<Call, { readonly 0: Kind }>>;
};

/** These messages end in the links or in the transport. */
type OfLinks = typeof FRAGMENT | typeof MARK | typeof MARK_SEEN | typeof BACKLOG | typeof ECHO;

export type MessageHandler<Sent extends Message = Message> = (message: Sent, peer: Peer) => void;

/** What a subsystem does with the messages of peers, by their kind. */
export type MessageHandlers<Kinds extends Message[0] = Exclude<Message[0], OfLinks>> = {
  readonly [Kind in Kinds]: MessageHandler<Extract<Message, { readonly 0: Kind }>>;
};
