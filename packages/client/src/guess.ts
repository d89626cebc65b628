import { isOfEventualNamespace } from './answers.ts';
import type { HttpAnswer } from './connection.ts';
import { MeridianRequestError } from './errors.ts';
import type { AnswerHead } from './types.ts';

/**
 * The option with which a read takes a *guess*: the value that the nearest replica of a strong key has, which may be outdated. It becomes
 * the header `Meridian-Guess`. Only an applied write proves a guess. Any other ending of a call needs another read.
 */
export const GUESS: unique symbol = Symbol('guess');

export interface WithGuess {
  readonly [GUESS]?: boolean | undefined;
}

/** For a read that takes a guess. An answer that does not say counts as one, because a proxy may have removed the header. */
export function mayBeGuess({ headers }: HttpAnswer, head: AnswerHead): boolean {
  return headers.get('meridian-guess') !== '0' && !isOfEventualNamespace(head);
}

/**
 * Whether a write has certainly had no effect, for a reason that may lie in what it would write, such as its size, a quota or a missing
 * right. After a wrong guess, the right value might have led to another write.
 */
export function isRefusalOfContent(error: unknown): boolean {
  if (!(error instanceof MeridianRequestError) || error.code === 'INVALID_SESSION') return false;
  return error.status === 507 || (error.status >= 400 && error.status < 500 && ![408, 429].includes(error.status));
}
