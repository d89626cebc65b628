import type { Meter } from '../ports/meter.ts';

/** Latency histogram bounds, from an in-memory read to a request that waits for the other side of the world. */
export const BUCKETS_MS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000];

/**
 * Cluster errors, which alerts count. Their counters start at 0, because Prometheus sees no increase
 * in a counter that first appears with its first error.
 */
export const CLUSTER_ERROR_CODES = [
  'INTERNAL',
  'OUTCOME_UNKNOWN',
  'QUORUM_UNAVAILABLE',
  'REPLICA_UNAVAILABLE',
  'SESSION_NOT_COVERED',
  'STORE_FULL',
  'STORE_UNAVAILABLE',
] as const;
const OPERATIONS = ['get', 'put', 'create', 'delete', 'increment', 'touch', 'merge'];
const LEVELS = ['eventual', 'session', 'quorum', 'strong'];

interface Times {
  /** One count per bucket bound, plus a last count for everything slower. */
  readonly counts: number[];
  sumMs: number;
  readonly outcomes: Map<string, number>;
}

interface Sample {
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
}

interface MetricFamily {
  readonly name: string;
  readonly help: string;
  readonly type: 'histogram' | 'counter';
  readonly values: readonly Sample[];
  readonly aggregator: 'sum';
}

/**
 * Measures the latency and outcome of operations. This runs for every request, so it uses plain counters: the
 * library's histogram looks up labels each time, which cost a tenth of a read's time.
 */
export class OperationTimes implements Meter {
  readonly #byKind = new Map<string, Map<string, Times>>();

  constructor() {
    for (const kind of OPERATIONS) for (const level of LEVELS) this.#timesOf(kind, level);
  }

  recordOperation(kind: string, level: string, outcome: string, tookMs: number, count = 1): void {
    const times = this.#timesOf(kind, level);
    let bucket = 0;
    while (bucket < BUCKETS_MS.length && tookMs > (BUCKETS_MS[bucket] as number)) bucket++;
    times.counts[bucket] = (times.counts[bucket] as number) + count;
    times.sumMs += count * tookMs;
    times.outcomes.set(outcome, (times.outcomes.get(outcome) ?? 0) + count);
  }

  #timesOf(kind: string, level: string): Times {
    let byLevel = this.#byKind.get(kind);
    if (!byLevel) {
      byLevel = new Map();
      this.#byKind.set(kind, byLevel);
    }
    let times = byLevel.get(level);
    if (!times) {
      const outcomes = new Map(CLUSTER_ERROR_CODES.map((code) => [code as string, 0]));
      times = { counts: BUCKETS_MS.map(() => 0).concat(0), sumMs: 0, outcomes };
      byLevel.set(level, times);
    }
    return times;
  }

  /** Operation counts, by outcome. */
  outcomes(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const byLevel of this.#byKind.values())
      for (const { outcomes } of byLevel.values())
        for (const [outcome, count] of outcomes) counts.set(outcome, (counts.get(outcome) ?? 0) + count);
    return counts;
  }

  /** How many operations of all kinds fell into each of `BUCKETS_MS`. The last count is for all slower ones. */
  buckets(): readonly number[] {
    const all = this.#each((_labels, { counts }) => [counts]);
    return [...BUCKETS_MS, Number.POSITIVE_INFINITY].map((_bound, at) =>
      all.reduce((sum, counts) => sum + (counts[at] as number), 0),
    );
  }

  /** The total latency of all operations. */
  sumMs(): number {
    return this.#each((_labels, { sumMs }) => [sumMs]).reduce((sum, ms) => sum + ms, 0);
  }

  #each<Result>(make: (labels: { operation: string; level: string }, times: Times) => Result[]): Result[] {
    return [...this.#byKind].flatMap(([operation, byLevel]) =>
      [...byLevel].flatMap(([level, times]) => make({ operation, level }, times)),
    );
  }

  /** The metrics in the format that the metrics library expects. */
  families(): readonly MetricFamily[] {
    return [
      {
        name: 'meridian_operation_seconds',
        help: 'Time that key operations took at their coordinator',
        type: 'histogram',
        aggregator: 'sum',
        values: this.#each((labels, times) =>
          times.counts.some((count) => count > 0) ? histogramOf(labels, times) : [],
        ),
      },
      {
        name: 'meridian_operations_total',
        help: 'Key operations by outcome: ok, or the code of the error',
        type: 'counter',
        aggregator: 'sum',
        values: this.#each((labels, { outcomes }) =>
          [...outcomes].map(([outcome, value]) => ({ labels: { ...labels, outcome }, value })),
        ),
      },
    ];
  }
}

function histogramOf(labels: Readonly<Record<string, string>>, { counts, sumMs }: Times): Sample[] {
  const name = 'meridian_operation_seconds';
  let total = 0;
  const buckets = counts.map((count, at): Sample => {
    total += count;
    const boundMs = BUCKETS_MS[at];
    return {
      metricName: `${name}_bucket`,
      labels: { le: boundMs === undefined ? '+Inf' : boundMs / 1000, ...labels },
      value: total,
    };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: sumMs / 1000 },
    { metricName: `${name}_count`, labels, value: total },
  ];
}
