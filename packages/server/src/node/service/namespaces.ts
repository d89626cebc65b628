import type { DroppedNamespace } from '@meridian/core/definitions/namespace-definition';
import type { Placement } from '@meridian/core/placement/layout';
import type { ConflictRule, LocalReads, Namespace, NamespaceMode } from '@meridian/core/placement/namespace';
import type { SeenValue, WriteAnswer } from './key-values.ts';
import type { RequestOptions } from './request.ts';
import { ofSeenNamespaces, onKey, onNamespace, type Rights } from './rights.ts';

export interface NamespaceService {
  all(): readonly Namespace[];
  /** @throws NAMESPACE_NOT_FOUND, QUORUM_UNAVAILABLE */
  find(name: string, options: RequestOptions): Promise<Namespace>;
  /** Creates or changes it. */
  put(
    name: string,
    change: NamespaceChange,
    options: RequestOptions,
  ): Promise<{ namespace: Namespace; isNew: boolean }>;
}

export const NAMESPACE_RIGHTS: Rights<NamespaceService> = {
  all: ofSeenNamespaces,
  find: { check: (guard, caller, name: string) => guard.checkAnythingIn(name, caller) },
  put: onNamespace('set namespace'),
};

export interface DropService {
  restorable(): readonly DroppedNamespace[];
  /** Returns what can be restored, and until when. `undefined` if the data is removed at once. */
  drop(name: string, options: RequestOptions): Promise<DroppedNamespace | undefined>;
  /** Removes its data at once. */
  purge(name: string, options: RequestOptions): Promise<void>;
  /** Restores the last drop if no `id` is given. */
  restore(name: string, id: string | undefined, options: RequestOptions): Promise<Namespace>;
  /** The same in the place of the live namespace, if there is one, which can be restored in turn. */
  replace(name: string, id: string | undefined, options: RequestOptions): Promise<Namespace>;
}

export const DROP_RIGHTS: Rights<DropService> = {
  restorable: ofSeenNamespaces,
  drop: onNamespace('drop namespace'),
  purge: onNamespace('purge namespace'),
  restore: onNamespace('restore namespace'),
  replace: onNamespace('replace namespace'),
};

/** The values that the last writer has hidden, in namespaces where it wins. */
export interface LedgerService {
  list(namespace: string, key: string, options: RequestOptions): Promise<LedgerAnswer>;
  /** @throws LEDGER_ENTRY_NOT_FOUND */
  restore(namespace: string, key: string, id: string, options: RequestOptions): Promise<WriteAnswer>;
}

export const LEDGER_RIGHTS: Rights<LedgerService> = {
  list: onKey('read'),
  // Needs `read` as well, because the answer says whether the ledger has the value.
  restore: onKey('read', 'write'),
};

export interface NamespaceChange {
  readonly mode?: NamespaceMode | undefined;
  readonly conflict?: ConflictRule | undefined;
  readonly placement?: Placement | undefined;
  readonly defaultTtlSeconds?: number | null | undefined;
  readonly ledgerKeepSeconds?: number | undefined;
  /** `null`: no quota. */
  readonly quotaBytes?: number | null | undefined;
  readonly localReads?: LocalReads | 'none' | undefined;
}

export interface LedgerItem {
  /** Identifies the value for `restore`. */
  readonly id: string;
  readonly key: string;
  readonly value: SeenValue;
  readonly hiddenAtMs: number;
}

export interface LedgerAnswer {
  readonly items: readonly LedgerItem[];
  /** The session token, which includes the items. Empty if there is nothing to include. */
  readonly session: string;
}
