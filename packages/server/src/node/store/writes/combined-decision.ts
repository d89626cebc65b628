import { appended } from '@meridian/core/base/appended';
import type { Sequence } from '@meridian/core/base/ids';
import type { RecordWrite, UpdateDecision, UpdateView } from '../../../ports/store.ts';

/**
 * Combines the decisions for several keys into one store update. A *decision* says which records to write, and what to
 * return to the caller.
 */
export class CombinedDecision<Result> implements UpdateDecision<readonly Result[]> {
  writes: RecordWrite[] = [];
  result: Result[] = [];
  /** The CPU work that the decisions took, expressed as bytes read. It counts toward a group commit's size limit. */
  workBytes = 0;
  /** The sequence that the next key's first write gets. */
  nextSequence: Sequence;

  constructor(view: UpdateView) {
    this.nextSequence = view.nextSequence;
  }

  add({ writes, result, workBytes = 0 }: UpdateDecision<Result>): void {
    for (const write of writes) {
      this.writes = appended(this.writes, write);
      this.nextSequence = (this.nextSequence + (write.sequences ?? 1)) as Sequence;
    }
    this.result = appended(this.result, result);
    this.workBytes += workBytes;
  }
}
