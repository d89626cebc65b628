// Builds the URL paths of requests, and validates the keys and namespace names in them.

import { KEY_BYTES_MAX } from '../../../core/src/base/request-limits.ts';
import { MeridianRequestError } from '../api/errors.ts';
import { TextEncoder } from '../runtime/platform.ts';
import { invalidArgumentError, TEXT, tagOf, validateArgument } from './validators.ts';

export const DEFAULT_NAMESPACE = 'default';

declare const IS_PATH: unique symbol;
/** A URL path in which each application-supplied name is exactly one segment. */
export type Path = string & { readonly [IS_PATH]: true };

/** The template tag for a `Path`. Only other paths can be interpolated, such as a `segment`. */
export function path(literalParts: TemplateStringsArray, ...parts: readonly Path[]): Path {
  return literalParts.reduce((text, next, at) => `${text}${parts[at - 1]}${next}`) as Path;
}

/** `fetch` would remove these segments from a path, and the request would go to another route. */
const INVALID_SEGMENTS = ['', '.', '..'];

/**
 * Checks that `given` is valid text, and URL-encodes it as one path segment. `name` is the argument's name, for errors.
 * @throws MeridianRequestError INVALID_PARAMETER
 */
export function segment(name: string, given: unknown): Path {
  const text = validateArgument(name, given, TEXT);
  if (INVALID_SEGMENTS.includes(text))
    throw invalidArgumentError(
      name,
      `\`${name}\` cannot be "${text}", because it becomes part of a URL path. Pass another value.`,
    );
  return encodeURIComponent(text) as Path;
}

/** Caches the last result of `keysPath`. */
let cachedKeysPath: { readonly namespace: string; readonly path: Path } | undefined;

/** The path of a namespace's keys, with its trailing slash. */
export function keysPath(namespace: string): Path {
  if (cachedKeysPath?.namespace !== namespace || !cachedKeysPath)
    cachedKeysPath = { namespace, path: path`${basePath(namespace)}/kv/` };
  return cachedKeysPath.path;
}

export function watchPath(namespace: string): Path {
  return path`${basePath(namespace)}/watch`;
}

export function transactionPath(namespace: string): Path {
  return path`${basePath(namespace)}/transaction`;
}

function basePath(namespace: string): Path {
  return namespace === DEFAULT_NAMESPACE ? path`` : namespacePath(namespace);
}

/** @throws MeridianRequestError INVALID_NAMESPACE */
export function namespacePath(namespace: string): Path {
  if (typeof namespace !== 'string' || INVALID_SEGMENTS.includes(namespace) || !namespace.isWellFormed()) {
    const what = typeof namespace === 'string' ? JSON.stringify(namespace) : `A value of type ${tagOf(namespace)}`;
    throw new MeridianRequestError(
      400,
      'INVALID_NAMESPACE',
      `${what} cannot be the name of a namespace. Pass a string of lowercase letters, digits, "-" and "_".`,
    );
  }
  return path`/namespaces/${segment('namespace', namespace)}`;
}

/** The path of one key. Rejects invalid keys before they are sent, with the server's error code. */
export function keyPath(namespace: string, key: string): Path {
  checkKey(key);
  return (keysPath(namespace) + encodeURIComponent(key)) as Path;
}

/** @throws MeridianRequestError INVALID_KEY */
export function checkKey(key: string): void {
  const problem = keyProblem(key);
  if (problem) throw new MeridianRequestError(400, 'INVALID_KEY', problem);
}

function keyProblem(key: string): string | undefined {
  if (typeof key !== 'string') return `A key must be a string, not ${key === null ? 'null' : typeof key}.`;
  if (key === '') return 'A key must have at least one byte.';
  if (key === '.' || key === '..') return `"${key}" cannot be a key, because URLs treat it as a relative path.`;
  if (!key.isWellFormed())
    return 'The key is not valid Unicode: it has an unpaired UTF-16 surrogate. Remove that, or call `toWellFormed()` on the key.';
  // A code unit takes at most three bytes.
  if (3 * key.length <= KEY_BYTES_MAX) return undefined;
  const bytes = new TextEncoder().encode(key).length;
  return bytes > KEY_BYTES_MAX ? `The key has ${bytes} bytes, but only ${KEY_BYTES_MAX} are allowed.` : undefined;
}
