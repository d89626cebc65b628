import { MalformedBytes } from '@meridian/core/base/bytes';
import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import {
  hasIntentInRegister,
  hasMarkersInRegister,
  isRegisterBytes,
} from '@meridian/core/consensus/codec/register-codec';
import { NO_MARKERS } from '@meridian/core/consensus/transactions/markers';
import type { StoredRow } from '../../../ports/store.ts';
import { Job } from '../../runtime/job.ts';
import type { NodeContext } from '../../store/context.ts';
import type { IntentDependencies } from './dependencies.ts';
import type { IntentResolver } from './intent-resolver.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'lifecycle' | 'log'>;

/** The interval at which a row with an intent is inspected. An attempt that is found in two consecutive inspections is resolved. */
const INSPECT_INTERVAL_MS = 2_000;
/**
 * A row that has only commit markers skips this many intervals before each inspection, because
 * coordinators deliberately keep commit markers for a few seconds.
 */
const PASSES_MAX = 2;
const CONCURRENCY = 256;
/** At most this many rows are tracked in memory. Further rows with markers are found later, by a scan of the store. */
const KEYS_MAX = 100_000;

interface Marked {
  readonly sinceMs: number;
  /** The ids of the attempts that the previous inspection found in the row. */
  readonly ids: readonly string[];
  /** How many intervals in a row the inspection was skipped. */
  readonly passes: number;
  hasIntent: boolean;
}

/**
 * Cleans up after transaction coordinators that may have died, by resolving the markers that have
 * stayed in this store for several seconds. A *marker* is what an *attempt* (one try to commit) leaves in a row: its
 * intent, or the *commit marker* that proves the commit for a while after the intent was applied.
 */
export class MarkerSweep {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: IntentDependencies;
  readonly #resolver: IntentResolver;
  readonly #scanAgain: () => void;
  /** The rows with markers, ordered so that the row that has waited longest for an inspection comes first. */
  readonly #marked = new Map<RecordKey, Marked>();
  /** Whether rows with markers went untracked because of `KEYS_MAX`, so that the store must be scanned again. */
  #hasMore = false;

  constructor(
    context: Dependencies,
    collaborators: IntentDependencies,
    resolver: IntentResolver,
    scanAgain: () => void,
  ) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#resolver = resolver;
    this.#scanAgain = scanAgain;
    this.job = new Job(context, {
      name: 'transactions',
      onCheck: () => this.#inspectDue(),
      isDue: () => this.count > 0,
      backlog: () => this.count,
    });
  }

  /** How many rows of this store have markers. */
  get count(): number {
    return this.#marked.size;
  }

  /** Whether the sweep tracks all rows with markers, as far as the store has been scanned. */
  get knowsAll(): boolean {
    return !this.#hasMore;
  }

  /**
   * Returns a function that checks whether every row that currently has markers has been seen without
   * them, in this or an earlier call of the function.
   */
  watchPresent(): () => boolean {
    let keys = [...this.#marked.keys()];
    return () => {
      keys = keys.filter((key) => this.#marked.has(key));
      return keys.length === 0;
    };
  }

  *keysWithIntents(): Generator<RecordKey> {
    for (const [key, { hasIntent }] of this.#marked) if (hasIntent) yield key;
  }

  onRows(rows: readonly StoredRow[]): void {
    for (const { key, record } of rows) {
      const found = markersIn(record);
      if (!found) {
        if (this.#marked.size > 0) this.#marked.delete(key);
        continue;
      }
      const marked = this.#marked.get(key);
      if (marked) marked.hasIntent = found === 'intent';
      else this.#track(key, [], found === 'intent');
    }
  }

  #track(key: RecordKey, ids: readonly string[], hasIntent: boolean, passes = 0): void {
    if (this.#marked.size >= KEYS_MAX) this.#hasMore = true;
    else this.#marked.set(key, { sinceMs: this.#context.clock.monotonicMs(), ids, passes, hasIntent });
  }

  #inspectDue(): void {
    const { clock, lifecycle } = this.#context;
    if (this.#hasMore && this.#marked.size < KEYS_MAX / 2) {
      this.#hasMore = false;
      this.#scanAgain();
    }
    const dueMs = clock.monotonicMs() - INSPECT_INTERVAL_MS;
    for (const [key, { sinceMs, ids, passes, hasIntent }] of this.#marked) {
      if (sinceMs > dueMs || this.job.running >= CONCURRENCY || lifecycle.isStopping) break;
      this.#marked.delete(key);
      const isPassedOver = !hasIntent && passes < PASSES_MAX;
      this.#track(key, ids, hasIntent, isPassedOver ? passes + 1 : 0);
      if (isPassedOver) continue;
      void this.job.track(() => this.#inspect(key, ids)).then(() => this.#inspectDue());
    }
  }

  async #inspect(key: RecordKey, before: readonly string[]): Promise<void> {
    const { acceptor, statusCache } = this.#collaborators;
    const state = this.#context.catalog.isHeldHere(key) ? await acceptor.held(key) : undefined;
    const { intent, commitMarkers } = state?.accepted?.value?.markers ?? NO_MARKERS;
    const attempts = intent ? [intent.attempt, ...commitMarkers] : commitMarkers;
    this.#marked.delete(key);
    if (attempts.length > 0)
      this.#track(
        key,
        attempts.map(({ id }) => id),
        intent !== undefined,
      );
    for (const { id } of commitMarkers) statusCache.learn(id, 'committed');
    const old = attempts.filter(({ id }) => before.includes(id));
    await Promise.all(old.map((attempt) => this.#resolver.resolveMarkers(namespaceIdOf(key), attempt)));
  }
}

/**
 * Returns which kind of markers a row has: an `intent`, or only commit markers (`notes`). A corrupt row counts as
 * having none, because repair will replace it, and the sweep then sees it again.
 */
function markersIn(record: Uint8Array): 'intent' | 'notes' | undefined {
  try {
    if (!isRegisterBytes(record) || !hasMarkersInRegister(record)) return undefined;
    return hasIntentInRegister(record) ? 'intent' : 'notes';
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}
