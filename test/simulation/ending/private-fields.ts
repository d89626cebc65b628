// Lets a check read the `#private` fields of the product, so that the product needs no getters for it. `node:inspector` can do the same,
// but takes thirty times as long.

import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';
import { isMainThread } from 'node:worker_threads';

/** Reads a public field, or a private one whose name begins with `#`. */
export type ReadField = (holder: object, name: string) => unknown;

/** Gives `look` a function that reads fields. It is valid only until `look` returns. */
export function withPrivateFields<Result>(look: (read: ReadField) => Result): Result {
  setFlagsFromString('--allow-natives-syntax');
  try {
    const readPrivate = runInThisContext('(holder, name) => %GetPrivateMember(holder, name)') as ReadField;
    return look((holder, name) => (name.startsWith('#') ? readPrivate(holder, name) : Reflect.get(holder, name)));
  } finally {
    // With other flags, V8 would reject the cached code of modules that are loaded later. But threads share the flags.
    if (isMainThread) setFlagsFromString('--no-allow-natives-syntax');
  }
}

/** The source of a class, and of the classes that it extends. */
export function sourceOf(type: object): string {
  return typeof type === 'function' && type.name ? `${String(type)}\n${sourceOf(Object.getPrototypeOf(type))}` : '';
}

/** The private fields that this source declares. It leaves out a name that two classes declare, because V8 cannot tell which is meant. */
export function privateFieldsIn(source: string): readonly string[] {
  const names: readonly string[] = source.match(/(?<=^ +)#\w+(?=\s*[=;])/gm) ?? [];
  return names.filter((name) => names.indexOf(name) === names.lastIndexOf(name));
}
