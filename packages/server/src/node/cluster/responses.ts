// The errors of failed calls between nodes, and their wire form.

import type { MalformedBytes } from '@meridian/core/base/bytes';
import { type Figures, isErrorCode, MeridianError } from '@meridian/core/base/errors';
import type { Failure, Message } from '@meridian/core/protocol/messages';
import { UnknownCall } from '@meridian/core/protocol/wire';

export function failureResponse(id: number, failure: Failure): Message<'response'> {
  return { kind: 'response', id, failure, result: null };
}

export function malformedRequest(problem: MalformedBytes): MeridianError {
  if (problem instanceof UnknownCall)
    return new MeridianError(
      'NOT_BUILT',
      'A node does not know a call from another node, which may run a newer version. Upgrade all nodes to the same version.',
    );
  return new MeridianError(
    'INTERNAL',
    `Another node rejected this request as malformed (${problem.detail}), and did not execute it. Upgrade all nodes to the same version. If they have it, please report this bug.`,
  );
}

export function malformedResponse({ detail }: MalformedBytes): MeridianError {
  return new MeridianError(
    'INTERNAL',
    `Another node has handled this request, but its response is malformed (${detail}). A write may have been applied. Please report this bug.`,
  );
}

export function encodeFailure(error: unknown): Failure {
  if (error instanceof MeridianError)
    return { code: error.code, detail: error.message, figuresJson: JSON.stringify(error.figures) };
  return {
    code: 'INTERNAL',
    detail:
      'Another node failed with an internal error while it handled this request. Find the cause in the logs of the other nodes, and please report this bug.',
    figuresJson: '{}',
  };
}

export function decodeFailure({ code, detail, figuresJson }: Failure): MeridianError {
  if (!isErrorCode(code))
    return new MeridianError(
      'INTERNAL',
      'A peer returned an error that this version does not know. Upgrade this node.',
    );
  return new MeridianError(code, detail, parseDetails(figuresJson));
}

function parseDetails(text: string): Figures {
  try {
    return JSON.parse(text) as Figures;
  } catch {
    return {};
  }
}
