import type { BenchFailure } from './connections.ts';
import { LatencyHistogram } from './latencies.ts';
import type { BenchOutcome } from './operations.ts';
import type { OperationKind } from './workloads.ts';

export interface CountedError extends BenchFailure {
  readonly operation: OperationKind;
  count: number;
}

/** The counts, latencies and errors that were measured at the endpoints of one region. */
export class BenchTally {
  /** Only successful operations are recorded, because fast rejections would make a struggling cluster look fast. */
  readonly latencies = new Map<OperationKind, LatencyHistogram>();
  readonly #errors = new Map<string, CountedError>();
  succeeded = 0;
  failed = 0;
  /** Operations that were due while all connections were busy. */
  queued = 0;
  /** Operations that were due, but were still waiting for a connection when the run ended. */
  notSent = 0;
  /** The period during which operations were sent, or during which responses arrived if that was longer. */
  measuredMs = 0;

  /** The errors by operation and code, the most frequent first. Each entry has the detail of its first occurrence. */
  get errors(): readonly CountedError[] {
    return [...this.#errors.values()].sort((one, other) => other.count - one.count);
  }

  add({ kind, failure }: BenchOutcome, ms: number): void {
    if (failure) {
      this.#addError(kind, failure);
      return;
    }
    const latencies = this.latencies.get(kind) ?? new LatencyHistogram();
    this.latencies.set(kind, latencies);
    latencies.record(ms);
    this.succeeded += 1;
  }

  #addError(operation: OperationKind, { code, detail }: BenchFailure): void {
    const id = `${operation} ${code}`;
    const counted = this.#errors.get(id) ?? { code, operation, count: 0, detail };
    this.#errors.set(id, counted);
    counted.count += 1;
    this.failed += 1;
  }
}
