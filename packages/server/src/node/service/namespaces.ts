// The service interfaces for creating, changing, dropping and restoring namespaces, and for reading a key's ledger.

import type { DroppedNamespace } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { NamespaceChange } from '@meridian/core/cluster/placement/namespace-settings';
import type { KeyWriteResult, ReturnedValue } from './key-values.ts';
import {
  onlyVisibleNamespaces,
  type PermissionRules,
  requiresNamespaceAdmin,
  requiresOnCluster,
  requiresOnKey,
} from './permissions.ts';
import type { Caller, RequestOptions } from './request.ts';

export type { NamespaceChange };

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
  create(name: string, settings: NamespaceChange, options: RequestOptions): Promise<Namespace>;
  /** Creates a namespace, or changes its settings. */
  put(
    name: string,
    change: NamespaceChange,
    options: RequestOptions,
  ): Promise<{ namespace: Namespace; isNew: boolean }>;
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

/**
 * The permission that each call requires. Here and below, the argument of `requiresNamespaceAdmin` names the call in
 * the audit log. `onlyVisibleNamespaces` requires nothing, but omits the namespaces that the client may not see.
 */
export const NAMESPACE_PERMISSIONS: PermissionRules<NamespaceService> = {
  all: onlyVisibleNamespaces,
  find: { check: (guard, caller, name: string) => guard.checkAnyPermissionIn(name, caller) },
  create: requiresNamespaceAdmin('set namespace'),
  put: requiresNamespaceAdmin('set namespace'),
  permitNonAtomic: { check: (guard, caller, name: string) => guard.checkAnyPermissionIn(name, caller) },
  nonAtomic: requiresOnCluster('monitor'),
};

export interface DropService {
  restorable(): readonly DroppedNamespace[];
  /**
   * Drops a namespace. Returns the dropped namespace and until when it can be restored, or `undefined`
   * if its data is deleted immediately.
   */
  drop(name: string, options: RequestOptions): Promise<DroppedNamespace | undefined>;
  /** Deletes a namespace's data immediately, so that it cannot be restored. Rejects a name that may mean several. */
  purge(name: string, options: RequestOptions): Promise<void>;
  /** Like `purge`, for one of the namespaces that have had this name. */
  purgeById(name: string, id: string, options: RequestOptions): Promise<void>;
  /** Restores a dropped namespace. If several had this name, `id` selects one. The default is the last one dropped. */
  restore(name: string, id: string | undefined, options: RequestOptions): Promise<Namespace>;
  /** Like `restore`, but replaces the live namespace of that name, if there is one. The replaced namespace can itself be restored later. */
  replace(name: string, id: string | undefined, options: RequestOptions): Promise<Namespace>;
}

export const DROP_PERMISSIONS: PermissionRules<DropService> = {
  restorable: onlyVisibleNamespaces,
  drop: requiresNamespaceAdmin('drop namespace'),
  purge: requiresNamespaceAdmin('purge namespace'),
  purgeById: requiresNamespaceAdmin('purge namespace'),
  restore: requiresNamespaceAdmin('restore namespace'),
  replace: requiresNamespaceAdmin('replace namespace'),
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
