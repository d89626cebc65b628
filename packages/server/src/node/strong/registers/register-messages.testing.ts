import { decodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import type { Question } from '@meridian/core/consensus/paxos/messages';
import { type Call, REGISTER } from '@meridian/core/protocol/calls';
import { ANSWER, CHOSEN, type Message, REPLICATION_BATCH, REQUEST } from '@meridian/core/protocol/messages';

export function isPrepare(message: Message): boolean {
  return message[0] === REQUEST && asks(message[4], 'prepare');
}

export function isAccept(message: Message): boolean {
  return message[0] === REQUEST && asks(message[4], 'accept');
}

/** Whether a call contains a question of this kind. */
export function asks(call: Call, kind: Question['kind']): boolean {
  return call[0] === REGISTER && decodeQuestions(call[2], call[1].length).some((question) => question.kind === kind);
}

export function isAnswer(message: Message): boolean {
  return message[0] === ANSWER;
}

/** Whether a replica learns from this message what was chosen. */
export function isChosenNotice(message: Message): boolean {
  return message[0] === CHOSEN || message[0] === REPLICATION_BATCH;
}
