import type { Namespace } from '@meridian/core/placement/namespace';
import type { ReadAnswer } from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { KeyUpdated } from '../../service/several-keys.ts';

/** One call on several keys. */
export interface Step {
  readonly namespace: Namespace;
  /** All keys that the step reads or writes. */
  readonly keys: readonly string[];
  readonly options: RequestOptions;
}

/** The keys that an update has read, each with the result of its read. */
export type FoundKeys = ReadonlyMap<string, ReadAnswer>;

/** How the namespaces of one mode read and write several keys at once. */
export interface StepsOfMode {
  /** @throws NotOneStep */
  ensurePossible(step: Step): void;
  get(step: Step): Promise<readonly ReadAnswer[]>;
  /**
   * Applies all writes atomically, unless one of the `found` keys has changed since it was read. Returns for each write whether its key had
   * a value before.
   * @throws CONDITION_FAILED if one of the `found` keys has changed
   */
  commit(step: Step, found: FoundKeys, writes: readonly KeyUpdated[]): Promise<readonly boolean[]>;
  /** Returns the reads and commits for one update under optimistic concurrency. They may share state from one retry to the next. */
  attempts(step: Step, read: readonly string[]): Attempts;
}

export interface Attempts {
  /** Reads the keys for the next attempt. */
  read(): Promise<readonly ReadAnswer[]>;
  /** Commits the attempt. It is called even if `writes` is empty. @throws CONDITION_FAILED if the update must be retried */
  commit(found: FoundKeys, writes: readonly KeyUpdated[]): Promise<unknown>;
}
