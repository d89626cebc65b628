import { appended } from '@meridian/core/base/appended';
import type { Sequence } from '@meridian/core/base/ids';
import type { RecordWrite, UpdateDecision, UpdateView } from '../../../ports/store.ts';

/** Combines the write decisions for several keys into the decision of one store update. */
export class CombinedDecision<Result> implements UpdateDecision<readonly Result[]> {
  writes: RecordWrite[] = [];
  result: Result[] = [];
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
