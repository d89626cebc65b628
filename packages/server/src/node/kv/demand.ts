import type { DemandService, HotKey } from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';

/** One use of a key in so many is looked at, on average. */
const SAMPLED_ONE_IN = 16;
const KEYS_MAX = 1_000;
const PERIOD_MS = 30_000;
/** A key that was seen less often may be chance. */
const SAMPLES_MIN = 3;
const LISTED_MAX = 100;

export interface OperationCounts {
  read: number;
  write: number;
  /** Operations that ended with an error of the cluster or a refusal. They are not counted as reads or writes. */
  failed: number;
}

/** What clients ask of this node: how many operations in each namespace, and which keys most. */
export class Demand implements DemandService {
  readonly #context: Pick<NodeContext, 'catalog' | 'clock'>;
  readonly #counts = new Map<string, OperationCounts>();
  /** Samples by namespace and key, of this period and the one before. */
  #periods = [new Map<string, number>(), new Map<string, number>()] as const;
  #sinceMs: readonly [current: number, before: number];
  #untilSample = 1;
  #stride = 1;

  constructor(context: Pick<NodeContext, 'catalog' | 'clock'>) {
    this.#context = context;
    this.#sinceMs = [context.clock.monotonicMs(), context.clock.monotonicMs()];
  }

  count(namespace: string, kind: keyof OperationCounts, count: number): void {
    let counts = this.#counts.get(namespace);
    if (!counts) {
      // Clients can make up any number of names.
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

  /** Misra and Gries' summary: once it is full, a new key takes one sample from all others. So rare keys go, and frequent ones stay. */
  onUse(namespace: string, key: string): void {
    if (--this.#untilSample > 0) return;
    // Uneven strides keep a client that uses its keys in rotation from always being seen at the same one.
    this.#stride = (Math.imul(this.#stride, 1_664_525) + 1_013_904_223) >>> 0;
    this.#untilSample = 1 + ((this.#stride >>> 16) % (2 * SAMPLED_ONE_IN - 1));
    this.#age();
    const [samples] = this.#periods;
    const name = `${namespace}\0${key}`;
    if (samples.has(name) || samples.size < KEYS_MAX) samples.set(name, (samples.get(name) ?? 0) + 1);
    else
      for (const [other, count] of samples)
        if (count === 1) samples.delete(other);
        else samples.set(other, count - 1);
  }

  #age(): void {
    const [nowMs, [sinceMs]] = [this.#context.clock.monotonicMs(), this.#sinceMs];
    if (nowMs - sinceMs < PERIOD_MS) return;
    const isRecent = nowMs - sinceMs < 2 * PERIOD_MS;
    const [ended] = this.#periods;
    this.#periods = [new Map(), isRecent ? ended : new Map()];
    this.#sinceMs = [nowMs, isRecent ? sinceMs : nowMs];
  }

  hottestKeys(): readonly HotKey[] {
    this.#age();
    const { catalog, clock } = this.#context;
    const [current, previous] = this.#periods;
    const [, previousSinceMs] = this.#sinceMs;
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
