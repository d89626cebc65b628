// Describes and classifies request errors for the console.

import { MeridianRequestError, MeridianUnreachableError } from '@meridian/client/api/errors';

/** A human-readable description of an error. */
export function failureText(error: unknown): string {
  // The node's advice is about contexts, which a user of the console never sees.
  if (error instanceof MeridianRequestError && error.status === 412 && error.figures.reason === 'deleted')
    return 'This key was deleted after you opened it, so nothing was saved. To keep your text, copy it, cancel, and write the key again.';
  if (error instanceof MeridianRequestError && error.status === 412)
    return 'Another client changed this key or its TTL first, so nothing was saved or deleted.';
  if (error instanceof MeridianRequestError && error.code === 'KEY_EXISTS')
    return 'This key exists already. Open it to change its value.';
  if (error instanceof MeridianRequestError) return error.detail;
  if (error instanceof MeridianUnreachableError) return 'This node is not responding.';
  return error instanceof Error ? error.message : String(error);
}

/** Whether the node requires a token, or a different one. */
export function needsToken(error: unknown): boolean {
  return error instanceof MeridianRequestError && error.status === 401;
}

/** Whether the client lacks permission for the request, or the node does not support it. */
export function isForbiddenOrUnsupported(error: unknown): boolean {
  return error instanceof MeridianRequestError && (error.status === 403 || error.status === 404);
}
