import { decodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import type { Question } from '@meridian/core/consensus/paxos/messages';
import { type Call, REGISTER, REGISTER_FIELD } from '@meridian/core/protocol/calls';
import { KIND } from '@meridian/core/protocol/message-fields';
import {
  CHOSEN,
  type Message,
  REPLICATION_BATCH,
  REQUEST,
  REQUEST_FIELD,
  RESPONSE,
} from '@meridian/core/protocol/messages';

export function isPrepare(message: Message): boolean {
  return message[KIND] === REQUEST && asks(message[REQUEST_FIELD.call], 'prepare');
}

export function isAccept(message: Message): boolean {
  return message[KIND] === REQUEST && asks(message[REQUEST_FIELD.call], 'accept');
}

/** Whether a call contains a question of this kind. */
export function asks(call: Call, kind: Question['kind']): boolean {
  return (
    call[KIND] === REGISTER &&
    decodeQuestions(call[REGISTER_FIELD.questions], call[REGISTER_FIELD.keys].length).some(
      (question) => question.kind === kind,
    )
  );
}

export function isReadResult(message: Message): boolean {
  return message[KIND] === RESPONSE;
}

/** Whether a replica learns from this message what was chosen. */
export function isChosenNotice(message: Message): boolean {
  return message[KIND] === CHOSEN || message[KIND] === REPLICATION_BATCH;
}
