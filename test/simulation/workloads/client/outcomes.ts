import { type BatchResult, MeridianRequestError, MeridianUnreachableError } from '@meridian/client';
import { ERRORS, isErrorCode } from '@meridian/core/base/errors';
import type { Completion } from '../../../histories/recorder.ts';

/** How a call has ended. The rejection of a condition is a result, and so is `ok`. */
export interface Ended extends Completion {
  /** The kind of call and its key, for people. */
  readonly call: string;
  readonly key: string;
}

/**
 * Reads an error as the guide tells users to, in "After a lost response". It does not ask the client's own retry policy, which is under test.
 * @throws any other error than the client's
 */
export function failureOf(error: unknown): Completion {
  if (error instanceof MeridianUnreachableError) return { type: error.wasSent ? 'info' : 'fail', error: error.message };
  if (!(error instanceof MeridianRequestError) || error.code === 'INTERNAL') throw error;
  return { type: error.status >= 500 && error.retry === 'check' ? 'info' : 'fail', error: error.message };
}

export function completionOf(call: Promise<unknown>): Promise<Completion> {
  return call.then((value) => ({ type: 'ok', value }), failureOf);
}

/** The same for one operation of a batch. */
export function completionIn({ status, code = '', detail }: BatchResult): Completion {
  if (status < 400) return { type: 'ok' };
  const isInDoubt = status >= 500 && isErrorCode(code) && ERRORS[code].retry === 'check';
  return { type: isInDoubt ? 'info' : 'fail', error: `${code}: ${detail}` };
}
