// Formats the result of a key inspection, which compares what each replica holds for one key, for the CLI and the
// console.

import type { KeyInspection } from '../api/types.ts';
import { durationText, plural } from './figures.ts';

export type Replica = KeyInspection['replicas'][number];
/** The key's state at one replica. */
export type Copy = NonNullable<Replica['copy']>;

export const PENDING_TEXT = 'a later write is pending';

export interface ClockEntry {
  /** The store's name, or its full id if the clocks have several ids for that name, as after a disk was replaced. */
  readonly name: string;
  readonly sequence: number;
  /** Whether another replica lacks this write. */
  readonly isAhead: boolean;
}

/** A replica's vector clock entries. Returns the same stores in the same order for each replica, so that their clocks line up. */
export function clockEntries({ clock }: Copy, replicas: readonly Replica[]): readonly ClockEntry[] {
  const clocks = replicas.flatMap(({ copy }) => (copy ? [copy.clock] : []));
  const ids = [...new Set(clocks.flatMap((one) => Object.keys(one)))].sort();
  const nameOf = (id: string): string => id.replace(/\.[^.]*$/, '');
  return ids.map((id) => {
    const sequence = clock[id] ?? 0;
    const isAmbiguous = ids.some((other) => other !== id && nameOf(other) === nameOf(id));
    return {
      name: isAmbiguous ? id : nameOf(id),
      sequence,
      isAhead: clocks.some((other) => (other[id] ?? 0) < sequence),
    };
  });
}

/** Why a replica has no value for the key. A `version` (strong keys) or a clock entry shows that it once had one. */
export function absenceText({ clock, version }: Copy): string {
  return version || Object.keys(clock).length > 0 ? 'deleted or expired' : 'no record';
}

export function ttlText(expiresAt: string | null, nowMs: number): string {
  if (expiresAt === null) return 'none';
  const seconds = Math.max(0, Math.round((Date.parse(expiresAt) - nowMs) / 1_000));
  return seconds < 60 ? `${seconds} s` : durationText(1_000 * seconds);
}

/** Summarizes whether the replicas agree, in one or more sentences. */
export function verdictOf(replicas: readonly Replica[]): string {
  const count = (wanted: Replica['state']): number => replicas.filter(({ state }) => state === wanted).length;
  const sentence = (state: Replica['state']) =>
    count(state) > 0 ? [`${plural(count(state), 'replica is', 'replicas are')} ${state}.`] : [];
  const differences = [
    ...(count('concurrent') > 0
      ? ['The vector clocks are concurrent: replicas have different writes, and have not exchanged them yet.']
      : []),
    ...sentence('behind'),
    ...sentence('unreachable'),
    ...(replicas.some(({ copy }) => copy?.hasPendingWrite) ? ['A write is pending.'] : []),
  ];
  if (differences.length > 0) return differences.join(' ');
  const values = replicas[0]?.copy?.valueCount ?? 0;
  if (values === 0) return 'No replica has a value.';
  return values > 1 ? `All replicas are current, and hold ${values} concurrent values.` : 'All replicas are current.';
}
