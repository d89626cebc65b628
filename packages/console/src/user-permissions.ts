import type { Grant as SentGrant } from '@meridian/client/types';
import type { Grant, Verb } from '@meridian/core/cluster/access/grants';
import { allows, allowsOnCluster, permissionsOf } from '@meridian/core/cluster/access/permissions';

/** What the client may do. Buttons for all else are left out. */
export interface UserPermissions {
  /** On a key, or on all keys that begin with this. */
  may(verb: Verb, namespace: string, start: string): boolean;
  mayOnCluster(verb: 'monitor' | 'admin'): boolean;
  /** The beginning that all keys have that may be listed. */
  prefixIn(namespace: string): string;
}

export function userPermissionsOf(grants: readonly SentGrant[]): UserPermissions {
  const permissions = permissionsOf(grants.map(({ prefix = '', ...rest }) => ({ prefix, ...rest }) as Grant));
  return {
    may: (verb, namespace, start) => allows(permissions, verb, namespace, start),
    mayOnCluster: (verb) => allowsOnCluster(permissions, verb),
    prefixIn: (namespace) => {
      const prefixes = permissions.list.map(({ prefix }) => prefix);
      return prefixes.find((prefix) => allows(permissions, 'list', namespace, prefix)) ?? '';
    },
  };
}
