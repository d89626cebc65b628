import type { KeyReadResult, ResultHead } from '../../node/service/key-values.ts';
import type { KeyListingCache } from './key-listing-cache.ts';
import type { Uint32Source } from './seeded-random.ts';
import type { WorkingCopy } from './working-copy.ts';

/**
 * Aborts an attempt in the middle of a command, for the reason in its `cause`. Only `runAtomicStep`
 * handles it; all other code rethrows it.
 */
export class AttemptAborted extends Error {}

/** The attempt needs keys which were not read, so the step is retried with those keys added. */
export class MissingKey extends AttemptAborted {
  override readonly name = 'MissingKey';
  readonly keys: readonly string[];

  constructor(keys: readonly string[]) {
    super();
    this.keys = keys;
  }
}

/**
 * The in-memory working copies of the keys of one atomic step: a Redis transaction, script or multi-key command. They
 * last for one attempt: the step is retried with new copies after a conflict, or if it needs keys that were not read.
 */
export class WorkingCopies {
  readonly byKey = new Map<string, WorkingCopy>();
  /** What to do after the commit, such as publishing a script's pub/sub messages. */
  readonly afterCommitEffects: (() => unknown)[] = [];
  readonly #readResults = new Map<string, KeyReadResult>();
  /** The keys that the attempt asked for, but that had not been read. If there are any, the attempt is never committed. */
  readonly missingKeys: string[] = [];
  /** Gives the same numbers in each attempt of the step. */
  readonly random: Uint32Source;
  /** The results of a script's `KEYS` and `SCAN` in earlier attempts. Set once the step was retried several times. */
  listings: KeyListingCache | undefined;
  /** Set if the values come from an optimistic read, and not from a linearizable read. */
  mayBeOutdated = false;
  readonly #assumeEmpty: (missing: number) => WorkingCopy | undefined;
  readonly #onGrowth: (madeBytes: number) => void;
  /** The total size of the strings that commands have built. */
  #builtBytes = 0;
  /** The working copy that a command requested last. `madeBytes` is its `builtStringBytes` at that time. */
  #lastRequested: { readonly copy: WorkingCopy; readonly madeBytes: number } | undefined;

  /**
   * `assumeEmpty` is called for a key that was not read, with the number of such keys so far. If it returns an empty
   * working copy, the attempt continues, and so reveals more missing keys before the retry. Otherwise the attempt ends.
   * `onGrowth` receives `#builtBytes` whenever that has grown, and may abort the attempt by throwing.
   */
  constructor(
    assumeEmpty: (missing: number) => WorkingCopy | undefined,
    random: Uint32Source,
    onGrowth: (madeBytes: number) => void,
  ) {
    this.#onGrowth = onGrowth;
    this.#assumeEmpty = assumeEmpty;
    this.random = random;
  }

  /** `found` is omitted for a key that is overwritten without being read. */
  add(key: string, copy: WorkingCopy, found?: KeyReadResult): void {
    this.byKey.set(key, copy);
    if (found) this.#readResults.set(key, found);
  }

  /**
   * The working copy of a key. A key that has not been read is recorded as missing, and assumed to be empty.
   * @throws AttemptAborted
   */
  forKey(key: string): WorkingCopy {
    this.#countBuiltBytes();
    const copy = this.byKey.get(key) ?? this.#assumeEmpty(this.missingKeys.push(key));
    if (!copy) throw new MissingKey(this.missingKeys);
    this.byKey.set(key, copy);
    this.#lastRequested = { copy, madeBytes: copy.builtStringBytes };
    return copy;
  }

  /**
   * Counts how much the previously requested key's string has grown. A short command such as `SETRANGE` can build a
   * maximum-size string, so each string is counted before the next command starts.
   */
  #countBuiltBytes(): void {
    const growth = this.#lastRequested ? this.#lastRequested.copy.builtStringBytes - this.#lastRequested.madeBytes : 0;
    this.#lastRequested = undefined;
    this.#builtBytes += growth;
    try {
      if (growth > 0) this.#onGrowth(this.#builtBytes);
    } catch (cause) {
      throw new AttemptAborted(
        'There is not enough memory for the values of this operation. It is retried automatically when memory is free.',
        { cause },
      );
    }
  }

  /** The version that the key had when it was read. See the function `versionOf` below. */
  versionOf(key: string): string {
    return versionOf(this.#readResults.get(key) as KeyReadResult);
  }

  /**
   * Schedules `effect` for after the commit of this attempt. An abandoned attempt never calls it. `effect` must neither throw nor reject.
   */
  afterCommit(effect: () => unknown): void {
    this.afterCommitEffects.push(effect);
  }
}

/** A string that changes whenever the key is written, and when its value expires. */
export function versionOf({
  head,
  values,
}: {
  readonly head: ResultHead;
  readonly values: readonly unknown[];
}): string {
  return `${values.length > 0} ${head.etag}`;
}
