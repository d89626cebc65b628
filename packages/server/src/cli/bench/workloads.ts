/** The core workloads of the Yahoo! Cloud Serving Benchmark (Cooper et al., SoCC 2010), with the parameters of its workload files. */

export type OperationKind = 'read' | 'update' | 'insert' | 'scan' | 'read-modify-write';

export interface Workload {
  /** The percentage of each kind of operation. */
  readonly mix: readonly (readonly [OperationKind, number])[];
  /** Which records are popular: a few that are scattered over all records (`zipfian`), or the most recently inserted (`latest`). */
  readonly distribution: 'zipfian' | 'latest';
}

export const WORKLOADS = {
  a: workload('zipfian', ['read', 50], ['update', 50]),
  b: workload('zipfian', ['read', 95], ['update', 5]),
  c: workload('zipfian', ['read', 100]),
  d: workload('latest', ['read', 95], ['insert', 5]),
  e: workload('zipfian', ['scan', 95], ['insert', 5]),
  f: workload('zipfian', ['read', 50], ['read-modify-write', 50]),
} as const;

export type WorkloadName = keyof typeof WORKLOADS;

/** The length of a scan is chosen uniformly from 1 to this many records. */
export const SCAN_RECORDS_MAX = 100;

function workload(distribution: Workload['distribution'], ...mix: Workload['mix']): Workload {
  return { mix, distribution };
}

/** The kind of operation for a random number from 0 up to 1. */
export function chooseOperationKind({ mix }: Workload, draw: number): OperationKind {
  let left = Math.floor(draw * 100);
  for (const [kind, percent] of mix) {
    left -= percent;
    if (left < 0) return kind;
  }
  throw new Error(
    'Internal error: the operation percentages of a benchmark workload do not add up to 100. Please report this bug.',
  );
}

/** Describes a workload in a text such as `95% read, 5% insert, latest`. */
export function workloadText({ mix, distribution }: Workload): string {
  return [...mix.map(([kind, percent]) => `${percent}% ${kind}`), distribution].join(', ');
}
