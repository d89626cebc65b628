// The CLI's exit codes, and how errors map to them.

import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';
import type { Receipt } from '@meridian/client/api/types';
import { SettingError } from '../config/setting-error.ts';

export const EXIT = { done: 0, failed: 1, usage: 2, notFound: 3, conflict: 4, unreachable: 5 } as const;

export const EXIT_CODES_HELP = `Exit codes:
  0  done
  1  the request failed
  2  invalid usage or setting
  3  not found
  4  conflict or failed condition
  5  the node cannot be reached`;

/** Fields that `--json` adds to the error message. */
export interface FailureFields {
  /** An API error code, if one applies. */
  readonly code?: string;
  /** The node's report of how it served the request, if `--receipt` or `--explain` asked for it. */
  readonly receipt?: Receipt | undefined;
}

/** Ends a command with this exit code. With an empty message, nothing is printed. */
export class CommandFailure extends Error {
  override readonly name = 'CommandFailure';
  readonly exitCode: number;
  readonly fields: FailureFields;

  constructor(exitCode: number, message = '', fields: FailureFields = {}) {
    super(message);
    this.exitCode = exitCode;
    this.fields = fields;
  }
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof CommandFailure) return error.exitCode;
  if (error instanceof SettingError) return EXIT.usage;
  if (error instanceof MeridianUnreachableError) return EXIT.unreachable;
  if (!(error instanceof MeridianRequestError)) return EXIT.failed;
  // A 404 without a `_NOT_FOUND` code means an unknown path: the endpoint is not a Meridian node, or lacks this route.
  if (error.status === 404) return error.code.endsWith('_NOT_FOUND') ? EXIT.notFound : EXIT.failed;
  // These two errors do not count as conflicts: scripts re-read and retry on conflicts, but no retry could succeed.
  if (error.code === 'CONDITION_NEEDS_STRONG_NAMESPACE' || error.code === 'WRONG_TYPE') return EXIT.failed;
  return error.status === 409 || error.status === 412 ? EXIT.conflict : EXIT.failed;
}
