// The service interface for API tokens and roles, and the permissions that its calls require.

import type { Grant } from '@meridian/core/cluster/access/grants';
import type { AccessDefinition } from '@meridian/core/cluster/definitions/access-definition';
import { type PermissionRules, requiresAccessAdmin } from './permissions.ts';
import type { Caller, RequestOptions } from './request.ts';

/**
 * Manages API tokens and roles. Tokens and roles from the cluster file can be changed only by editing
 * that file; all others are managed through these calls.
 */
export interface AccessService {
  /** Lists the permissions of the calling client. */
  grants(caller: Caller): readonly Grant[];
  tokens(caller: Caller): readonly TokenInfo[];
  /**
   * Creates an API token. `secret` is the text that clients send, and cannot be retrieved again.
   * @throws INVALID_BODY, ACCESS_CONFLICT
   */
  createToken(
    name: string,
    roles: readonly string[],
    ttlSeconds: number | null,
    options: RequestOptions,
  ): Promise<{ readonly token: TokenInfo; readonly secret: string }>;
  /**
   * Revokes an API token. Once this resolves, no connected node accepts it.
   * @throws TOKEN_NOT_FOUND, ACCESS_CONFLICT
   */
  revokeToken(id: string, options: RequestOptions): Promise<void>;
  roles(caller: Caller): readonly RoleInfo[];
  /** Creates or replaces a role. @throws ACCESS_CONFLICT */
  putRole(name: string, grants: readonly Grant[], options: RequestOptions): Promise<{ readonly isNew: boolean }>;
  /**
   * Deletes a role that was created at run time.
   * @throws ROLE_NOT_FOUND, ACCESS_CONFLICT
   */
  deleteRole(name: string, options: RequestOptions): Promise<void>;
  /**
   * Adds the roles and tokens of a backup in one step, and returns how many were new. An existing role keeps its
   * permissions, and a revoked token stays revoked.
   * @throws INVALID_BODY if a token has an unknown role, ACCESS_CONFLICT
   */
  restore(
    access: AccessDefinition,
    options: RequestOptions,
  ): Promise<{ readonly roles: number; readonly tokens: number }>;
}

/**
 * The permission that each call requires. `grants` requires none: `filterResult` replaces its result with the client's
 * own permissions. The argument of `requiresAccessAdmin`, like `auditAction`, names the call in the audit log.
 */
export const ACCESS_PERMISSIONS: PermissionRules<AccessService> = {
  grants: { filterResult: (guard) => guard.grants },
  tokens: requiresAccessAdmin(),
  createToken: requiresAccessAdmin('create token'),
  revokeToken: requiresAccessAdmin('revoke token'),
  roles: requiresAccessAdmin(),
  putRole: requiresAccessAdmin('set role'),
  deleteRole: requiresAccessAdmin('delete role'),
  restore: { ...requiresAccessAdmin(), auditAction: 'restore roles and tokens' },
};

/** An API token, without its secret. */
export interface TokenInfo {
  /** The token's id. A token from the cluster file uses its name as its id. */
  readonly id: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly expiresAtMs: number | null;
}

export interface RoleInfo {
  readonly name: string;
  readonly grants: readonly Grant[];
}
