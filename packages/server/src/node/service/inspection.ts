// The service interface for key inspection, which shows each replica's copy of a key.

import type { RegionName, StoreName } from '@meridian/core/base/ids';
import type { ComparedCopy, ReplicaState } from '@meridian/core/base/replica-states';
import type { NamespaceMode } from '@meridian/core/cluster/placement/namespace';
import type { PermissionRules } from './permissions.ts';
import type { RequestOptions } from './request.ts';

/** The maximum number of bytes of each value that an inspection returns. */
export const PREVIEW_BYTES_MAX = 1_024;

export interface InspectionService {
  /** Shows each replica's copy of a key. It changes and repairs nothing, and needs no quorum. @throws NAMESPACE_NOT_FOUND */
  inspect(namespace: string, key: string, options: RequestOptions): Promise<KeyInspection>;
}

export const INSPECTION_PERMISSIONS: PermissionRules<InspectionService> = {
  inspect: {
    check: (guard, caller, namespace: string, key: string) => {
      guard.check({ verb: 'read', namespace, key }, caller);
      guard.check({ verb: 'monitor', namespace, key }, caller);
    },
  },
};

export interface KeyInspection {
  readonly key: string;
  readonly namespace: string;
  readonly mode: NamespaceMode;
  readonly partition: number;
  readonly replicas: readonly InspectedReplica[];
}

export interface InspectedReplica {
  readonly store: StoreName;
  readonly region: RegionName;
  readonly state: ReplicaState;
  /** Why the replica is unreachable. */
  readonly problem: string | null;
  readonly copy: InspectedCopy | null;
}

export interface InspectedCopy extends ComparedCopy {
  /** Whether a strong key has a later write whose outcome this replica does not know yet. */
  readonly hasPendingWrite: boolean;
  /** The first few live values, winner first. */
  readonly values: readonly InspectedValue[];
}

export interface InspectedValue {
  /** The first bytes of the value, at most `PREVIEW_BYTES_MAX`. */
  readonly start: Uint8Array;
  readonly bytes: number;
  readonly contentType: string;
  readonly region: RegionName | null;
  readonly timeMs: number;
  readonly expiresAtMs: number | null;
}
