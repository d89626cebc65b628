// Checks whether a client's grants allow an operation. A *grant* allows some *verbs* (kinds of operation, such as
// `read` or `admin`) on the keys with a given prefix, in one namespace (`shop`) or several (`shop-*`, `*`).

import { type Grant, VERBS, type Verb } from './grants.ts';

/** The keys that a grant covers: those that start with `prefix`, in the namespaces that `name` matches. */
interface Scope {
  readonly name: string;
  /** Whether `name` is a prefix of namespace names, rather than one exact name. */
  readonly isNamePrefix: boolean;
  readonly prefix: string;
}

/** A client's grants, grouped by verb so that each request can be checked quickly. */
export type Permissions = Readonly<Record<Verb, readonly Scope[]>>;

export function permissionsOf(grants: readonly Grant[]): Permissions {
  const scopesOf = (verb: Verb): readonly Scope[] => grants.filter(({ verbs }) => verbs.includes(verb)).map(scopeOf);
  return Object.fromEntries(VERBS.map((verb) => [verb, scopesOf(verb)])) as unknown as Permissions;
}

/** Converts permissions back into an equivalent list of grants. */
export function grantsOf(permissions: Permissions): readonly Grant[] {
  return VERBS.flatMap((verb) =>
    permissions[verb].map(({ name, isNamePrefix, prefix }) => ({
      verbs: [verb],
      namespace: isNamePrefix ? `${name}*` : name,
      prefix,
    })),
  );
}

function scopeOf({ namespace, prefix }: Grant): Scope {
  const isNamePrefix = namespace.endsWith('*');
  return { name: isNamePrefix ? namespace.slice(0, -1) : namespace, isNamePrefix, prefix };
}

/**
 * Whether `verb` is allowed on the key `start`, or on all keys with the prefix `start`. One test serves both, because a grant
 * that covers a key also covers every key that starts with it. An empty `start` means the whole namespace and its settings.
 */
export function allows(permissions: Permissions, verb: Verb, namespace: string, start: string): boolean {
  for (const scope of permissions[verb]) if (start.startsWith(scope.prefix) && matches(scope, namespace)) return true;
  return false;
}

/** Whether `verb` is allowed on the cluster as a whole. That takes a grant for the namespace `*` and all keys. */
export function allowsOnCluster(permissions: Permissions, verb: Verb): boolean {
  return permissions[verb].some(({ name, isNamePrefix, prefix }) => isNamePrefix && name === '' && prefix === '');
}

/** Whether any of `verbs` is allowed on any key of the namespace. Such a client may see the namespace's name and settings. */
export function allowsAnythingIn(permissions: Permissions, namespace: string, verbs: readonly Verb[] = VERBS): boolean {
  return verbs.some((verb) => permissions[verb].some((scope) => matches(scope, namespace)));
}

function matches({ name, isNamePrefix }: Scope, namespace: string): boolean {
  return isNamePrefix ? namespace.startsWith(name) : namespace === name;
}
