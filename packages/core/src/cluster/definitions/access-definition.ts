// The tokens and roles created at runtime, as stored in the cluster's metadata.

import type { Grant } from '../access/grants.ts';

/**
 * The key of the `AccessDefinition` in the catalog (the internal namespace for metadata). No namespace name
 * starts with "_", so the key cannot collide with the key of a namespace definition.
 */
export const ACCESS_DEFINITION_NAME = '_access';

/** The format of tokens that are created at runtime. Tokens in the cluster file may have any other format. */
export const CREATED_TOKEN_PATTERN = /^mrd_[\w-]{43}$/;

/**
 * The access tokens and roles that were created at runtime. They are all stored under one key of the
 * consensus-backed catalog, so that a node that was partitioned learns all changes with one read.
 */
export interface AccessDefinition {
  readonly tokens: readonly StoredToken[];
  readonly roles: readonly StoredRole[];
  /** The ids of the most recently revoked tokens, oldest first. A restore from a backup does not add them again. */
  readonly revoked?: readonly string[];
}

export interface StoredToken {
  readonly id: string;
  readonly name: string;
  /** The SHA-256 of the token's text, in hex digits. */
  readonly sha256: string;
  readonly roles: readonly string[];
  /** When the token expires, by the cluster's clock. `null` if it never does. */
  readonly expiresAtMs: number | null;
}

export interface StoredRole {
  readonly name: string;
  readonly grants: readonly Grant[];
}

export const NO_ACCESS_DEFINITION: AccessDefinition = { tokens: [], roles: [] };
