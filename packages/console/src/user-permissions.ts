// Evaluates the user's grants in the browser, with the same permission checks as the server.

import type { Grant as ApiGrant } from '@meridian/client/api/types';
import type { Grant, Verb } from '@meridian/core/cluster/access/grants';
import { allows, allowsOnCluster, permissionsOf } from '@meridian/core/cluster/access/permissions';

/** The user's permissions. The console hides the buttons for anything else. */
export interface UserPermissions {
  /** Whether the verb is allowed on the key `start`, or on all keys with that prefix. */
  may(verb: Verb, namespace: string, start: string): boolean;
  mayOnCluster(verb: 'monitor' | 'admin'): boolean;
  /** The first granted key prefix that the user may list in the namespace. Empty if that is all keys, or none. */
  listablePrefix(namespace: string): string;
}

export function userPermissionsOf(grants: readonly ApiGrant[]): UserPermissions {
  const permissions = permissionsOf(grants.map(({ prefix = '', ...rest }) => ({ prefix, ...rest }) as Grant));
  return {
    may: (verb, namespace, start) => allows(permissions, verb, namespace, start),
    mayOnCluster: (verb) => allowsOnCluster(permissions, verb),
    listablePrefix: (namespace) => {
      const prefixes = permissions.list.map(({ prefix }) => prefix);
      return prefixes.find((prefix) => allows(permissions, 'list', namespace, prefix)) ?? '';
    },
  };
}
