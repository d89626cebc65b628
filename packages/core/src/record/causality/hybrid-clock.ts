/** The timestamps in a record. */
interface RecordTimestamps {
  readonly siblings: readonly { readonly timeMs: number }[];
  readonly ledger: readonly { readonly sibling: { readonly timeMs: number } }[];
  readonly changes?: { readonly keyLevelChanges: readonly { readonly timeMs: number }[] } | undefined;
}

/**
 * The highest timestamp: 48 bits of milliseconds, enough until the year 10889. Decoders reject larger timestamps.
 * Otherwise one bad timestamp could leave no higher value for later writes of the record.
 */
export const TIME_MS_MAX = 2 ** 48 - 1;

/**
 * The time of the next write to a record, in milliseconds: at least the wall clock, and above all times in the record. Each record
 * has its own clock, so a node whose clock is an hour ahead affects only the keys that it writes. This is a hybrid logical clock
 * (Kulkarni et al., *Logical Physical Clocks*, 2014).
 */
export function nextTimeMs(wallMs: number, record: RecordTimestamps | undefined): number {
  let timeMs = Math.max(0, Math.floor(wallMs));
  if (record) {
    for (const sibling of record.siblings) timeMs = Math.max(timeMs, sibling.timeMs + 1);
    for (const entry of record.ledger) timeMs = Math.max(timeMs, entry.sibling.timeMs + 1);
    // Every partial update leaves a CRDT entry for the key as a whole. `changes.keyLevelChanges` lists these, latest
    // first.
    timeMs = Math.max(timeMs, (record.changes?.keyLevelChanges[0]?.timeMs ?? -1) + 1);
  }
  return Math.min(timeMs, TIME_MS_MAX);
}
