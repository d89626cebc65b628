export interface HistogramBin {
  /** The bin's upper bound, inclusive. Its lower bound, exclusive, is the `upToMs` of the previous bin. */
  readonly upToMs: number;
  readonly count: number;
}

/**
 * A histogram of latencies, rounded up to three significant digits. A run of any length thus needs
 * little memory, and percentiles are at most 1% too high.
 */
export class LatencyHistogram {
  readonly #countsByMicros = new Map<number, number>();
  #count = 0;

  static merge(parts: readonly LatencyHistogram[]): LatencyHistogram {
    const all = new LatencyHistogram();
    for (const part of parts) for (const [micros, count] of part.#countsByMicros) all.#add(micros, count);
    return all;
  }

  get count(): number {
    return this.#count;
  }

  record(ms: number): void {
    const micros = Math.ceil(ms * 1_000);
    let unit = 1;
    while (micros > unit * 1_000) unit *= 10;
    this.#add(Math.ceil(micros / unit) * unit, 1);
  }

  /** Returns the nearest-rank percentile in milliseconds, or `null` if nothing was recorded. `share` must be above 0 and at most 1. */
  percentile(share: number): number | null {
    let remainingCount = this.#count * share;
    for (const [micros, count] of this.#sorted()) {
      remainingCount -= count;
      if (remainingCount <= 0) return micros / 1_000;
    }
    return null;
  }

  /** Returns bins with upper bounds in the series 1, 2, 5, 10 and so on. Empty bins at both ends are left out. */
  histogram(): readonly HistogramBin[] {
    const bins: { upToMs: number; count: number }[] = [];
    let step = 0;
    const bound = (): number => ([1, 2, 5][step % 3] as number) * 10 ** Math.floor(step / 3);
    let count = 0;
    for (const [micros, countAtLatency] of this.#sorted()) {
      for (; bound() < micros; step++, count = 0)
        if (count > 0 || bins.length > 0) bins.push({ upToMs: bound() / 1_000, count });
      count += countAtLatency;
    }
    return count > 0 ? [...bins, { upToMs: bound() / 1_000, count }] : bins;
  }

  #add(micros: number, count: number): void {
    this.#countsByMicros.set(micros, (this.#countsByMicros.get(micros) ?? 0) + count);
    this.#count += count;
  }

  #sorted(): readonly (readonly [number, number])[] {
    return [...this.#countsByMicros].sort(([one], [other]) => one - other);
  }
}
