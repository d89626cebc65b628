// The errors of failed calls between nodes, and their wire form.

import type { MalformedBytes } from '@meridian/core/base/bytes';
import { type Figures, isErrorCode, MeridianError } from '@meridian/core/base/errors';
import { plainKeyOf, type RecordKey } from '@meridian/core/base/ids';
import { type Failure, FIGURES_LENGTH_MAX, type Message } from '@meridian/core/protocol/messages';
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
    return { code: error.code, detail: error.message, figuresJson: encodeFigures(error.figures) };
  return {
    code: 'INTERNAL',
    detail:
      'Another node failed with an internal error while it handled this request. Find the cause in the logs of the other nodes, and please report this bug.',
    figuresJson: '{}',
  };
}

/** A key with many escaped characters does not fit. It is sent as `true`, which `withKeyRestored` replaces. */
function encodeFigures(figures: Figures): string {
  const json = JSON.stringify(figures);
  return json.length > FIGURES_LENGTH_MAX && 'key' in figures ? JSON.stringify({ ...figures, key: true }) : json;
}

/** Completes the error of a call about `key`. */
export function withKeyRestored<Thrown>(error: Thrown, key: RecordKey): Thrown | MeridianError {
  if (!(error instanceof MeridianError) || error.figures.key !== true) return error;
  return new MeridianError(error.code, error.message, { ...error.figures, key: plainKeyOf(key) });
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
