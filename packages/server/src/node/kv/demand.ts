import type { DemandService, HotKey } from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';

/** On average, one in this many key accesses is sampled. */
const SAMPLED_ONE_IN = 16;
const KEYS_MAX = 1_000;
const PERIOD_MS = 30_000;
/** A key with fewer samples than this may be noise. */
const SAMPLES_MIN = 3;
const LISTED_MAX = 100;

export interface OperationCounts {
  read: number;
  write: number;
  /** Operations that ended with a cluster error or a rejection. They are not counted as reads or writes. */
  failed: number;
}

/** Tracks the client load on this node: operation counts per namespace, and the hottest keys. */
export class Demand implements DemandService {
  readonly #context: Pick<NodeContext, 'catalog' | 'clock'>;
  readonly #counts = new Map<string, OperationCounts>();
  /** Sample counts by namespace and key, for the current and the previous period. */
  #periods = [new Map<string, number>(), new Map<string, number>()] as const;
  #periodStartsMs: readonly [current: number, before: number];
  #accessesUntilSample = 1;
  #randomState = 1;

  constructor(context: Pick<NodeContext, 'catalog' | 'clock'>) {
    this.#context = context;
    this.#periodStartsMs = [context.clock.monotonicMs(), context.clock.monotonicMs()];
  }

  countOperations(namespace: string, kind: keyof OperationCounts, count: number): void {
    let counts = this.#counts.get(namespace);
    if (!counts) {
      // Count only existing namespaces, because clients can send any number of invalid names.
      if (!this.#context.catalog.get(namespace)) return;
      counts = { read: 0, write: 0, failed: 0 };
      this.#counts.set(namespace, counts);
    }
    counts[kind] += count;
  }

  byNamespace(): readonly (readonly [string, OperationCounts])[] {
    for (const name of this.#counts.keys()) if (!this.#context.catalog.get(name)) this.#counts.delete(name);
    return [...this.#counts];
  }

  /**
   * Samples a key access, to find the hottest keys. The samples form a Misra-Gries summary: once it is full, a new key
   * decrements the count of every other key. So rare keys are evicted, and frequent keys stay.
   */
  sampleKeyAccess(namespace: string, key: string): void {
    if (--this.#accessesUntilSample > 0) return;
    // Irregular strides prevent a client that cycles through its keys from always being sampled on the same key.
    this.#randomState = (Math.imul(this.#randomState, 1_664_525) + 1_013_904_223) >>> 0;
    this.#accessesUntilSample = 1 + ((this.#randomState >>> 16) % (2 * SAMPLED_ONE_IN - 1));
    this.#rotatePeriods();
    const [samples] = this.#periods;
    const name = `${namespace}\0${key}`;
    if (samples.has(name) || samples.size < KEYS_MAX) samples.set(name, (samples.get(name) ?? 0) + 1);
    else
      for (const [other, count] of samples)
        if (count === 1) samples.delete(other);
        else samples.set(other, count - 1);
  }

  #rotatePeriods(): void {
    const [nowMs, [sinceMs]] = [this.#context.clock.monotonicMs(), this.#periodStartsMs];
    if (nowMs - sinceMs < PERIOD_MS) return;
    const isRecent = nowMs - sinceMs < 2 * PERIOD_MS;
    const [endedPeriod] = this.#periods;
    this.#periods = [new Map(), isRecent ? endedPeriod : new Map()];
    this.#periodStartsMs = [nowMs, isRecent ? sinceMs : nowMs];
  }

  hottestKeys(): readonly HotKey[] {
    this.#rotatePeriods();
    const { catalog, clock } = this.#context;
    const [current, previous] = this.#periods;
    const [, previousSinceMs] = this.#periodStartsMs;
    const seconds = Math.max(1, (clock.monotonicMs() - previousSinceMs) / 1_000);
    const sums = new Map(previous);
    for (const [name, count] of current) sums.set(name, count + (sums.get(name) ?? 0));
    return [...sums]
      .filter(([, count]) => count >= SAMPLES_MIN)
      .sort((one, other) => other[1] - one[1])
      .map(([name, count]) => ({
        namespace: name.slice(0, name.indexOf('\0')),
        key: name.slice(name.indexOf('\0') + 1),
        perSecond: Math.round((10 * count * SAMPLED_ONE_IN) / seconds) / 10,
      }))
      .filter(({ namespace }) => catalog.get(namespace))
      .slice(0, LISTED_MAX);
  }
}
