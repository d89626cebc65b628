import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/errors';

/** What went wrong, for people. */
export function failureText(error: unknown): string {
  if (error instanceof MeridianRequestError) return error.detail;
  if (error instanceof MeridianUnreachableError) return 'This node is not responding.';
  return error instanceof Error ? error.message : String(error);
}

/** Whether the node wants another token, or any. */
export function needsToken(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.status === 401;
}

/** Whether the client may not do this, or the node does not offer it. */
export function isRejected(error: unknown): boolean {
  return error instanceof MeridianRequestError && (error.status === 403 || error.status === 404);
}
