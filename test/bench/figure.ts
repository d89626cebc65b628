import type { PartName } from './options.ts';

export type Unit =
  | 'requests/s'
  | 'calls/s'
  | 'transfers/s'
  | 'keys/s'
  | 'keys'
  | 'ms'
  | 'µs'
  | 'ns'
  | 'bytes'
  | 'kB'
  | 'MiB'
  | 'Mbit/s'
  | 'MB'
  | 'messages'
  | 'characters'
  | 'syncs'
  | 'series'
  | 'times'
  | '%';

/** One line of the result: a measurement, a reference value from the same run, and the target for their ratio. */
export interface Figure {
  readonly part: PartName;
  readonly what: string;
  readonly unit: Unit;
  readonly measured: number;
  /** How far the round that differs most lies from `measured`, as a share of it. */
  readonly spread?: number;
  /** The reference value. `ratio` is `measured` divided by it. */
  readonly beside: { readonly what: string; readonly value: number };
  readonly ratio: number;
  /** `undefined` if the measurement has no target. */
  readonly target: Target | undefined;
  readonly note?: string;
}

export type Target = { readonly atLeast: number } | { readonly atMost: number };

export function figure(parts: Omit<Figure, 'ratio'>): Figure {
  return { ...parts, ratio: parts.measured / parts.beside.value };
}

export function isMet({ ratio, target }: Figure): boolean | undefined {
  if (!target) return undefined;
  return 'atLeast' in target ? ratio >= target.atLeast : ratio <= target.atMost;
}
