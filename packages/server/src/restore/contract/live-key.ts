// A key and its values as read from a running cluster.

import type { BatchResult } from '@meridian/client/types';

/** A value as it appears in a JSON response. */
export interface ReturnedValue extends Pick<BatchResult, 'value' | 'contentType' | 'encoding'> {
  readonly expiresAtMs: number | null;
}

export interface LiveKey {
  readonly key: string;
  /** The winner comes first. */
  readonly values: readonly ReturnedValue[];
  /** When the last of the values was written. */
  readonly writtenMs: number;
}
