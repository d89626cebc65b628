import { decodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import type { Question } from '@meridian/core/consensus/paxos/messages';
import type { Call } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';

export function isPrepare(message: Message): boolean {
  return message.kind === 'request' && asks(message.call, 'prepare');
}

export function isAccept(message: Message): boolean {
  return message.kind === 'request' && asks(message.call, 'accept');
}

/** Whether a call contains a question of this kind. */
export function asks(call: Call, kind: Question['kind']): boolean {
  return (
    call.kind === 'register' &&
    decodeQuestions(call.questions, call.keys.length).some((question) => question.kind === kind)
  );
}

export function isReadResult(message: Message): boolean {
  return message.kind === 'response';
}

/** Whether a replica learns from this message what was chosen. */
export function isChosenNotice(message: Message): boolean {
  return message.kind === 'chosen' || message.kind === 'replicationBatch';
}
