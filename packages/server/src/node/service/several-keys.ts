// The service interface for atomic multi-key operations, with their limits and required permissions.

import { MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import {
  type KeyOperationResult,
  type KeyReadResult,
  requiredVerbs,
  type UpdateMutation,
  type UpdaterDecision,
} from './key-values.ts';
import type { Outcome } from './outcome.ts';
import { type PermissionRules, withReadOnlyKeys } from './permissions.ts';
import type { RequestOptions } from './request.ts';

/**
 * Reads and writes several distinct keys in one atomic operation (a *step*), in namespaces of both modes.
 * In a strong namespace, a step is a transaction. In an eventual namespace, a step is atomic and isolated only in
 * this node's store, which must hold all of the keys. Other stores receive the writes key by key, and merge them as
 * usual. A step with a single key works no matter which store holds that key.
 * If a call cannot give these guarantees, it throws `NotAtomic` and changes nothing.
 */
export interface SeveralKeysService {
  /**
   * Reads a snapshot of the keys. A key may be listed twice. Like `KeyValueService.get`, it returns or
   * throws synchronously if it does not have to wait.
   */
  get(
    namespace: string,
    keys: readonly string[],
    options: RequestOptions,
  ): readonly KeyReadResult[] | Promise<readonly KeyReadResult[]>;
  /**
   * Writes some keys and reads others, atomically. No write depends on a read, so there is no conflict to retry. The
   * writes succeed or fail together. Only a read can fail individually, if its value cannot be decoded.
   */
  commit(
    namespace: string,
    operations: readonly StepOperation[],
    options: RequestOptions,
  ): Promise<readonly Outcome<KeyOperationResult>[]>;
  /**
   * A read-modify-write with optimistic concurrency, like `KeyValueService.update`. It reads the keys, lets `updater` decide what to write,
   * and commits. If one of the keys has changed in between, it retries from the start.
   * @throws Conflict if conflicts continue until the deadline; also what `updater` throws
   */
  update<Result>(
    namespace: string,
    keys: KeysToUpdate,
    updater: KeysUpdater<Result>,
    options: RequestOptions,
  ): Promise<Result>;
}

/** A lower limit than `STEP_KEYS_MAX`, for work that can be split. */
export const SMALL_STEP_KEYS_MAX = 1_000;
/**
 * Limits the bytes that one step reads, and the bytes that it writes, in an eventual namespace,
 * because they are all in memory at the same time.
 */
export const STEP_BYTES_MAX = 16 * 1024 * 1024;

export interface StepOperation {
  readonly key: string;
  readonly action: 'get' | UpdateMutation;
}

export interface KeysToUpdate {
  readonly read: readonly string[];
  /** Further keys, which the update may replace without reading them. */
  readonly replaced?: readonly string[] | undefined;
  /** The keys of `read` that are not locked against other updates at this node. The update still restarts if one of these keys changes. */
  readonly unlocked?: readonly string[] | undefined;
}

export interface KeysUpdater<Result> {
  /**
   * `readResults` has the results for the keys in `read`, in the same order. The function must have no side
   * effects, because retries call it again. With `isOptimistic`, the results come from an optimistic read
   * and may be stale, and the function may throw `OptimisticReadDeclined`.
   */
  readonly decide: (
    readResults: readonly KeyReadResult[],
    namespace: Namespace,
    isOptimistic?: boolean,
  ) => Promise<KeysUpdaterDecision<Result>>;
}

/**
 * Thrown by an updater that will not decide based on an optimistic read. The updater is called again
 * with the results of a linearizable read, even if they are the same.
 */
export class OptimisticReadDeclined extends Error {}

export interface KeysUpdaterDecision<Result> {
  readonly result: Result;
  /** At most one per key. */
  readonly writes: readonly KeyUpdateWrite[];
}

/** What an update writes to one key: a mutation, edits, or both. */
export type KeyUpdateWrite = { readonly key: string } & Omit<UpdaterDecision<unknown>, 'result'>;

/** Why keys cannot be used in one step: they are too many or too large, or this node's store lacks some of them. */
export type AtomicityObstacle = 'size' | 'placement';

const ERROR_CODES = { size: 'VALUE_TOO_LARGE', placement: 'INVALID_PARAMETER' } as const;

export class NotAtomic extends MeridianError {
  readonly obstacle: AtomicityObstacle;

  constructor(obstacle: AtomicityObstacle, why: string) {
    super(ERROR_CODES[obstacle], why);
    this.obstacle = obstacle;
  }
}

export function stepTooLarge(): NotAtomic {
  return new NotAtomic(
    'size',
    `One atomic operation may read at most ${STEP_BYTES_MAX} bytes. Nothing was done. Use fewer keys per transaction, script or command.`,
  );
}

/** @throws NotAtomic if a step has read more than `STEP_BYTES_MAX` */
export function checkStepBytesLimit(bytes: number): void {
  if (bytes > STEP_BYTES_MAX) throw stepTooLarge();
}

/** `check` runs before a call. `guardArguments` rewrites its arguments, to add the checks that run during the call. */
export const SEVERAL_KEYS_PERMISSIONS: PermissionRules<SeveralKeysService> = {
  get: {
    check: (guard, caller, namespace: string, keys: readonly string[]) => {
      guard.checkAnyPermissionIn(namespace, caller);
      for (const key of keys) guard.check({ verb: 'read', namespace, key }, caller);
    },
  },
  commit: {
    check: (guard, caller, namespace: string, operations: readonly StepOperation[]) => {
      guard.checkAnyPermissionIn(namespace, caller);
      for (const operation of operations)
        for (const verb of requiredVerbs(operation)) guard.check({ verb, namespace, key: operation.key }, caller);
    },
    guardArguments: (guard, caller, namespace: string, operations: readonly StepOperation[]) => {
      const keys = operations.map(({ key }) => key);
      return [namespace, operations, withReadOnlyKeys(guard, caller, namespace, keys)];
    },
  },
  // Which keys an update writes is known only once `decide` has returned, so those permissions are checked then.
  update: {
    check: (guard, caller, namespace: string, { read, replaced = [] }: KeysToUpdate) => {
      guard.checkAnyPermissionIn(namespace, caller);
      for (const key of read) guard.check({ verb: 'read', namespace, key }, caller);
      for (const key of replaced) guard.check({ verb: 'write', namespace, key }, caller);
    },
    guardArguments: (guard, caller, namespace: string, keys: KeysToUpdate, updater: KeysUpdater<unknown>) => {
      const decide: KeysUpdater<unknown>['decide'] = async (...args) => {
        const updated = await updater.decide(...args);
        for (const { key, mutation, edits = [] } of updated.writes) {
          if (mutation?.kind === 'delete') guard.check({ verb: 'delete', namespace, key }, caller);
          if (mutation?.kind === 'put' || edits.length > 0) guard.check({ verb: 'write', namespace, key }, caller);
        }
        return updated;
      };
      return [namespace, keys, { decide }, withReadOnlyKeys(guard, caller, namespace, keys.read)];
    },
  },
};
