import { MeridianRequestError } from './errors.ts';
import { TextEncoder } from './platform.ts';

export const DEFAULT_NAMESPACE = 'default';
/** The longest key, in UTF-8 bytes. */
export const KEY_BYTES_MAX = 1_024;

/** The path of a namespace's keys, with its trailing slash. */
export function keysPath(namespace: string): string {
  return namespace === DEFAULT_NAMESPACE ? '/kv/' : `${namespacePath(namespace)}/kv/`;
}

export function watchPath(namespace: string): string {
  return namespace === DEFAULT_NAMESPACE ? '/watch' : `${namespacePath(namespace)}/watch`;
}

export function transactionPath(namespace: string): string {
  return namespace === DEFAULT_NAMESPACE ? '/transaction' : `${namespacePath(namespace)}/transaction`;
}

export function namespacePath(namespace: string): string {
  if (typeof namespace !== 'string' || ['', '.', '..'].includes(namespace) || !namespace.isWellFormed()) {
    throw new MeridianRequestError(
      400,
      'INVALID_NAMESPACE',
      `${JSON.stringify(namespace)} cannot be the name of a namespace.`,
    );
  }
  return `/namespaces/${encodeURIComponent(namespace)}`;
}

/**
 * The path of one key. Refuses invalid keys before they are sent, with the server's error code. `fetch` would remove
 * `.` and `..` from the path, and the request would go to another key.
 */
export function keyPath(namespace: string, key: string): string {
  checkKey(key);
  return keysPath(namespace) + encodeURIComponent(key);
}

/** @throws MeridianRequestError INVALID_KEY */
export function checkKey(key: string): void {
  const problem = keyProblem(key);
  if (problem) throw new MeridianRequestError(400, 'INVALID_KEY', problem);
}

function keyProblem(key: string): string | undefined {
  if (typeof key !== 'string') return `A key must be a string, not ${key === null ? 'null' : typeof key}.`;
  if (key === '') return 'A key must have at least one byte.';
  if (key === '.' || key === '..') return `"${key}" cannot be a key, because URLs use it for folders.`;
  if (!key.isWellFormed()) return 'The key is not valid Unicode.';
  const bytes = new TextEncoder().encode(key).length;
  return bytes > KEY_BYTES_MAX ? `The key has ${bytes} bytes, but only ${KEY_BYTES_MAX} are allowed.` : undefined;
}
