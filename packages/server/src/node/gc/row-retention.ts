import { type NamespaceId, NO_SEQUENCE, namespaceIdOf, type Sequence } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { StoredRow } from '../../ports/store.ts';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'clusterClock' | 'log' | 'status' | 'store'>;

/** Records that the store had reached `sequence` by `atMs` on the cluster clock. */
type Sample = readonly [atMs: number, sequence: Sequence];
const AT_MS = 0;
const SEQUENCE = 1;

const METADATA_NAME = 'sequences-by-time';
/**
 * How often the samples are persisted, if any namespace retains deleted keys for longer than this.
 * Otherwise each restart would reset the retention period.
 */
const STORED_EVERY_MS = 60_000;
/** Samples are thinned out as they age, so a row may outlive its retention period by this fraction. */
const PRECISION = 1 / 8;

/**
 * The fields that determine how long a row is retained. A register's expiry time plays no part: an expired register is
 * first replaced by a tombstone, and the retention period applies to that tombstone.
 */
interface Age {
  readonly id: NamespaceId;
  readonly sequence: Sequence;
  /** When the row's last value expired. 0 for a deleted row and for any register. */
  readonly expiredAtMs: number;
}

/** Tells the garbage collector when to look at a set of retained rows again. */
export interface RemainingRetention {
  /** How much longer than their retention period the rows may stay. */
  readonly slackMs: number;
  /** Whether the retention period of at least one of the rows has ended. */
  isOver(): boolean;
}

/**
 * Retains deleted and expired rows for their namespace's `keepDeletedSeconds`, so that disconnected watchers can still
 * see the deletions. The period starts when the row reaches this store, which can be long after the delete.
 * A row has a sequence, but no arrival time. So this class periodically *samples* the store's sequence with the time,
 * and estimates a row's age from those samples.
 */
export class RowRetention {
  /** Suspends retention. Set while the store erases its deleted keys at an operator's request. */
  isSuspended = false;
  readonly #context: Dependencies;
  readonly #defaultMs: number;
  /** Oldest first. */
  #samples: readonly Sample[] | undefined;
  #storedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: Dependencies, defaultMs: number) {
    this.#context = context;
    this.#defaultMs = defaultMs;
  }

  /** Records the store's current sequence. Call before each pass. */
  sampleSequence(): void {
    const { store, clusterClock, clock, catalog, log } = this.#context;
    const nowMs = clusterClock.wallMs();
    // Drop samples that lie in the future, because the clock has gone back or the database has been restored.
    const validSamples = (
      this.#samples ?? (JSON.parse(store.metadataEntry(METADATA_NAME) ?? '[]') as readonly Sample[])
    ).filter(([atMs, sequence]) => atMs <= nowMs && sequence <= store.sequence);
    if (validSamples.at(-1)?.[SEQUENCE] !== store.sequence) validSamples.push([nowMs, store.sequence]);
    this.#samples = thinOutSamples(validSamples, nowMs);
    // Persist the samples if that is due. `retainedNamespaces` are all whose data is stored, even if they are dropped.
    const isDue = clock.monotonicMs() - this.#storedAtMs >= STORED_EVERY_MS;
    if (!isDue || catalog.retainedNamespaces().every((namespace) => this.#keepMs(namespace) <= STORED_EVERY_MS)) return;
    this.#storedAtMs = clock.monotonicMs();
    inBackground(
      log,
      'recording the age of deleted records',
      store.setMetadataEntry(METADATA_NAME, JSON.stringify(this.#samples)),
    );
  }

  /** Whether the row is still within its retention period. */
  isRetained(row: StoredRow): boolean {
    return this.#isRetained(ageOf(row));
  }

  /**
   * Tracks when the first of these rows may be removed. It checks only the first row of each namespace, so `rows` must
   * be oldest first, as `Store.deadRows` returns them.
   */
  remainingRetention(rows: readonly StoredRow[]): RemainingRetention {
    const byNamespace = Map.groupBy(rows, ({ key }) => namespaceIdOf(key));
    const firstRowAges = [...byNamespace.values()].map(([first]) => ageOf(first as StoredRow));
    const keepMs = firstRowAges.length === 0 ? 0 : Math.min(...firstRowAges.map(({ id }) => this.#keepMsOf(id)));
    return { slackMs: PRECISION * keepMs, isOver: () => !firstRowAges.every((age) => this.#isRetained(age)) };
  }

  #isRetained({ id, sequence, expiredAtMs }: Age): boolean {
    const keepMs = this.#keepMsOf(id);
    if (keepMs === 0) return false;
    // An erasure or a full disk overrides retention, although watchers that miss a deletion must then start over.
    if (this.isSuspended || this.#context.status.isStoreFull) return false;
    const sinceMs = this.#context.clusterClock.wallMs() - keepMs;
    // The row is retained if it arrived after `sinceMs`, as far as the samples show, or expired after that time.
    if (sequence > (this.#samples?.findLast(([atMs]) => atMs <= sinceMs)?.[SEQUENCE] ?? NO_SEQUENCE)) return true;
    return expiredAtMs > sinceMs;
  }

  #keepMsOf(id: NamespaceId): number {
    const namespace = this.#context.catalog.byId(id);
    return namespace && namespace !== 'dropped' ? this.#keepMs(namespace) : 0;
  }

  #keepMs({ keepDeletedSeconds }: Namespace): number {
    return keepDeletedSeconds === undefined ? this.#defaultMs : keepDeletedSeconds * 1_000;
  }
}

function ageOf({ key, sequence, record }: StoredRow): Age {
  return {
    id: namespaceIdOf(key),
    sequence,
    expiredAtMs: isRegisterBytes(record) ? 0 : (collectableFromMs(record) ?? 0),
  };
}

/** Drops each sample whose neighbours are close together, relative to their age. So old samples are sparser. */
function thinOutSamples(samples: readonly Sample[], nowMs: number): readonly Sample[] {
  const keptSamples: Sample[] = [];
  for (const [at, sample] of samples.entries()) {
    const [previousSample, nextSample] = [keptSamples.at(-1), samples[at + 1]];
    if (
      !previousSample ||
      !nextSample ||
      nextSample[AT_MS] - previousSample[AT_MS] > PRECISION * (nowMs - nextSample[AT_MS])
    )
      keptSamples.push(sample);
  }
  return keptSamples;
}
