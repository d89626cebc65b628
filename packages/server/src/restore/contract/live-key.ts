import type { BatchResult } from '@meridian/client/types';

/** A value as the JSON of an answer has it. */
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
