// Grants (permissions on namespaces and key prefixes), and the built-in roles.

export const VERBS = ['read', 'write', 'delete', 'list', 'monitor', 'admin'] as const;
export type Verb = (typeof VERBS)[number];

/** The valid values of `Grant.namespace`: a namespace's name, or a prefix of names followed by `*`. */
export const NAMESPACE_PATTERN = '^(?:[a-z0-9][a-z0-9_-]{0,62}|(?:[a-z0-9][a-z0-9_-]{0,61})?\\*)$';

/** A permission: allows the verbs on the keys that start with `prefix`, in the namespaces that `namespace` matches. */
export interface Grant {
  readonly verbs: readonly Verb[];
  /** The name of a namespace, or a prefix of names followed by `*`. A lone `*` also covers the cluster as a whole. */
  readonly namespace: string;
  /** The prefix of the keys that the grant covers. An empty prefix covers all keys, and the namespace itself. */
  readonly prefix: string;
}

/** The grants that allow every verb on everything. */
export const ALL_GRANTS: readonly Grant[] = everywhere(VERBS);

/** Roles that every cluster has, by name. */
export const BUILT_IN_ROLES: ReadonlyMap<string, readonly Grant[]> = new Map([
  ['admin', ALL_GRANTS],
  ['writer', everywhere(['read', 'write', 'delete', 'list'])],
  ['reader', everywhere(['read', 'list'])],
  ['monitor', everywhere(['monitor'])],
]);

function everywhere(verbs: readonly Verb[]): readonly Grant[] {
  return [{ verbs, namespace: '*', prefix: '' }];
}
