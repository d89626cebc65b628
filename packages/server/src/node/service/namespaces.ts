// The service interfaces for creating, changing, dropping and restoring namespaces, and for reading a key's ledger.

import { parseDatabaseName } from '@meridian/core/base/database-names';
import { MeridianError } from '@meridian/core/base/errors';
import type { DroppedNamespace } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { NamespaceChange } from '@meridian/core/cluster/placement/namespace-settings';
import type { KeyWriteResult, ReturnedValue } from './key-values.ts';
import {
  onlyVisibleNamespaces,
  type PermissionRule,
  type PermissionRules,
  requiresNamespaceAdmin,
  requiresNoPermission,
  requiresOnCluster,
  requiresOnKey,
} from './permissions.ts';
import type { Caller, RequestOptions } from './request.ts';

export type { NamespaceChange };

export interface NamespaceRequest extends NamespaceChange {
  /** Makes the namespace a numbered Redis database of this one. `null` declares that it is no database. */
  readonly databaseOf?: string | null | undefined;
}

/** The options of a call that may also change the numbered Redis databases of a namespace, or their owner. */
export interface AdminOptions extends RequestOptions {
  /** Throws unless the client may administer that other namespace. */
  readonly checkAdmin?: (namespace: string) => void;
  /** Called for each database that was dropped, purged or restored with its owner. */
  readonly onDatabase?: (name: string) => void;
}

export interface NamespaceService {
  all(): readonly Namespace[];
  /**
   * Looks up a live namespace by its name.
   * @throws NAMESPACE_NOT_FOUND, QUORUM_UNAVAILABLE
   */
  find(name: string, options: RequestOptions): Promise<Namespace>;
  /**
   * Creates a namespace. Of several calls for one name, in any regions, only one succeeds. The name of a dropped namespace can be reused.
   * @throws CONDITION_FAILED if the namespace exists, even if an earlier attempt of this call created it
   */
  create(name: string, settings: NamespaceRequest, options: AdminOptions): Promise<Namespace>;
  /** Creates a namespace, or changes its settings. Its Redis databases follow a placement or residency. */
  put(name: string, change: NamespaceRequest, options: AdminOptions): Promise<{ namespace: Namespace; isNew: boolean }>;
  /**
   * The namespace of which this one is a numbered Redis database. `null` if it is declared to be no database, and
   * `undefined` if it is not adopted.
   */
  ownerOf(name: string): string | null | undefined;
  /** Whether, by this node's catalog, Redis clients may use the namespace as the database that its name suggests. */
  isDatabase(name: string): boolean;
  /** @throws NAMESPACE_NOT_FOUND or NAMESPACE_CONFLICT unless `isDatabase` */
  checkDatabase(name: string, caller: Caller): void;
  /** Like `checkDatabase`, but asks a quorum before it fails. */
  findDatabase(name: string, options: RequestOptions): Promise<void>;
  /** Like `findDatabase`, but first creates a missing database with the settings of its owner. */
  createDatabase(name: string, options: RequestOptions): Promise<void>;
  /**
   * Asks whether a multi-key Redis command that cannot run atomically may run in several steps instead. If so, the
   * command is added to the counts that `nonAtomic` returns. `obstacle` is the error that says why it cannot be atomic.
   * A numbered database without the setting `atomicOnly` follows the namespace `baseName`.
   * @throws `obstacle` if the namespace's setting `atomicOnly` forbids this, with that setting named in its message;
   * also the same as `find`
   */
  permitNonAtomic(
    name: string,
    command: NonAtomicCount['command'],
    obstacle: unknown,
    baseName: string,
    options: RequestOptions,
  ): void | Promise<void>;
  /** The commands that this node has allowed to run non-atomically since it started. */
  nonAtomic(caller: Caller): readonly NonAtomicCount[];
}

/** How often one kind of Redis command has run non-atomically in one namespace. */
export interface NonAtomicCount {
  readonly namespace: string;
  readonly command: 'multi' | 'mset' | 'del' | 'rename' | 'eval' | 'read';
  readonly count: number;
}

const requiresAnyPermission: PermissionRule = {
  check: (guard, caller, name: string) => guard.checkAnyPermissionIn(name, caller),
};

/** Like `requiresNamespaceAdmin`, and requires the same for each other namespace that the call changes. */
const requiresAdminOfEach = (auditAction: string): PermissionRule => ({
  ...requiresNamespaceAdmin(auditAction),
  guardArguments(guard, caller, ...given: unknown[]) {
    const checkAdmin = (namespace: string): void => {
      try {
        guard.check({ verb: 'admin', namespace }, caller);
      } catch (error) {
        if (!(error instanceof MeridianError)) throw error;
        throw new MeridianError(error.code, `This also changes "${namespace}". ${error.message}`, error.figures);
      }
    };
    return given.with(-1, { ...caller, checkAdmin });
  },
});

/**
 * The permission that each call requires. Here and below, the argument of `requiresNamespaceAdmin` names the call in
 * the audit log. `onlyVisibleNamespaces` requires nothing, but omits the namespaces that the client may not see.
 */
export const NAMESPACE_PERMISSIONS: PermissionRules<NamespaceService> = {
  all: onlyVisibleNamespaces,
  find: requiresAnyPermission,
  create: requiresAdminOfEach('set namespace'),
  put: requiresAdminOfEach('set namespace'),
  // Front ends use these two answers only for namespaces that the client may see.
  ownerOf: requiresNoPermission,
  isDatabase: requiresNoPermission,
  checkDatabase: requiresAnyPermission,
  findDatabase: requiresAnyPermission,
  createDatabase: {
    ...requiresNamespaceAdmin('set namespace'),
    check(guard, caller, namespace: string) {
      guard.checkAnyPermissionIn(parseDatabaseName(namespace)?.owner ?? namespace, caller);
      guard.check({ verb: 'admin', namespace }, caller);
    },
  },
  permitNonAtomic: requiresAnyPermission,
  nonAtomic: requiresOnCluster('monitor'),
};

/** The numbered Redis databases of a namespace are dropped, purged and restored with it. */
export interface DropService {
  restorable(): readonly DroppedNamespace[];
  /**
   * Drops a namespace. Returns the dropped namespace and until when it can be restored, or `undefined`
   * if its data is deleted immediately.
   */
  drop(name: string, options: AdminOptions): Promise<DroppedNamespace | undefined>;
  /** Deletes a namespace's data immediately, so that it cannot be restored. Rejects a name that may mean several. */
  purge(name: string, options: AdminOptions): Promise<void>;
  /** Like `purge`, for one of the namespaces that have had this name. */
  purgeById(name: string, id: string, options: AdminOptions): Promise<void>;
  /** Restores a dropped namespace. If several had this name, `id` selects one. The default is the last one dropped. */
  restore(name: string, id: string | undefined, options: AdminOptions): Promise<Namespace>;
  /** Like `restore`, but replaces the live namespace of that name, if there is one. The replaced namespace can itself be restored later. */
  replace(name: string, id: string | undefined, options: AdminOptions): Promise<Namespace>;
}

export const DROP_PERMISSIONS: PermissionRules<DropService> = {
  restorable: onlyVisibleNamespaces,
  drop: requiresAdminOfEach('drop namespace'),
  purge: requiresAdminOfEach('purge namespace'),
  purgeById: requiresAdminOfEach('purge namespace'),
  restore: requiresAdminOfEach('restore namespace'),
  replace: requiresAdminOfEach('replace namespace'),
};

/** Gives access to the *ledger* of a key in a last-writer-wins namespace: the values that lost against a concurrent write. */
export interface LedgerService {
  list(namespace: string, key: string, options: RequestOptions): Promise<LedgerResult>;
  /**
   * Writes a value from the ledger back to its key, as a new write.
   * @throws LEDGER_ENTRY_NOT_FOUND
   */
  restore(namespace: string, key: string, id: string, options: RequestOptions): Promise<KeyWriteResult>;
}

export const LEDGER_PERMISSIONS: PermissionRules<LedgerService> = {
  list: requiresOnKey('read'),
  // Also requires `read`, because the result reveals whether the ledger has the value.
  restore: requiresOnKey('read', 'write'),
};

export interface LedgerItem {
  /** Identifies the value for `restore`. */
  readonly id: string;
  readonly key: string;
  readonly value: ReturnedValue;
  /** When the value lost its conflict and moved to the ledger. */
  readonly hiddenAtMs: number;
}

export interface LedgerResult {
  readonly items: readonly LedgerItem[];
  /** The client's new session token, which also covers the returned values. The empty string if that token would cover no write. */
  readonly session: string;
}
