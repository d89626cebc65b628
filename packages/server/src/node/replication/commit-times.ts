import type { Sequence } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { WireRows } from '@meridian/core/protocol/fields';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { latestWriteTimeMs } from '@meridian/core/record/entries/record';
import { isReadable } from '@meridian/core/replication/stored-record';

const CHECKPOINTS_MAX = 2048;

/**
 * When the first of these records was last written, by the cluster clock. Registers are skipped,
 * because a read can rewrite a register's row.
 */
export function firstWrittenAtMs(rows: WireRows): number | undefined {
  const [, first] = rows.find(([, row]) => !isRegisterBytes(row) && isReadable(row)) ?? [];
  return first && latestWriteTimeMs(decodeRecord(first));
}

/** Tracks roughly when sequences were committed, in bounded memory. Replication lag is computed from it. */
export class CommitTimes {
  #checkpoints: { readonly upTo: Sequence; readonly atMs: number }[];

  constructor(sequence: Sequence, atMs: number) {
    this.#checkpoints = [{ upTo: sequence, atMs }];
  }

  add(upTo: Sequence, atMs: number): void {
    this.#checkpoints.push({ upTo, atMs });
    if (this.#checkpoints.length <= CHECKPOINTS_MAX) return;
    // Bound the memory by dropping every other checkpoint of the older half. A long lag does not need to be measured precisely.
    const half = CHECKPOINTS_MAX / 2;
    this.#checkpoints = this.#checkpoints.filter((_checkpoint, at) => at >= half || at % 2 === 0);
  }

  /** Returns roughly when the first write after `sequence` was committed: the time of the first checkpoint that covers it. */
  firstCommitAfterMs(sequence: Sequence): number {
    let low = 0;
    let high = this.#checkpoints.length - 1;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#checkpoints[middle]?.upTo ?? 0) > sequence) high = middle;
      else low = middle + 1;
    }
    return this.#checkpoints[low]?.atMs ?? 0;
  }
}
