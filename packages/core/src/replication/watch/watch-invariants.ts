// Assertions for the watch rules. A watcher that violated a rule would silently miss changes. The rule
// numbers refer to docs/internals/watch.md.
// A watcher reads *pages* of rows from its *sources* (one replica per key), and has an *offset* in each. When it
// *moves* to other sources, it starts at its *watermark*: per store, the sequence up to which it already has that
// store's data.

import { invariant } from '../../base/invariant.ts';
import type { Checkpoint, CursorAction, WatchView } from './checkpoint.ts';
import { type RowOffset, type SourceOffset, WRITTEN } from './offset.ts';

/** Checks the rows that a source has found after `from`. A cursor within a page covers all rows before it, so their order matters. */
export function assertInOrder(rows: readonly RowOffset[], from: SourceOffset): void {
  let list: RowOffset['list'] = WRITTEN;
  let { sequence } = from;
  for (const row of rows) {
    invariant(row.list >= list, 'rule 1 of watch: a page has its written, expired and existing rows in this order');
    list = row.list;
    if (list !== WRITTEN) continue;
    invariant(row.sequence >= sequence, 'rule 1 of watch: the written rows of a page follow its offset, in order');
    sequence = row.sequence;
  }
}

/** Checks the decision to let a watcher resume from `oldCheckpoint`, rather than sending it the full state again. */
export function assertValidContinuation(
  oldCheckpoint: Checkpoint,
  { kind, checkpoint }: Exclude<CursorAction, { kind: 'reset' }>,
  view: WatchView,
): void {
  invariant(
    oldCheckpoint.namespace === view.namespace && view.sources.every((id) => checkpoint.offsets.has(id)),
    'rule 9 of watch: a watcher goes on only in the same namespace, and with an offset in every source',
  );
  if (kind === 'stays') return;
  invariant(
    view.sources.every((id) => checkpoint.offsets.get(id)?.sequence === oldCheckpoint.watermark?.sequences.get(id)),
    'rule 8 of watch: after a move, each source begins at the watermark',
  );
  invariant(checkpoint.watermark === undefined, 'rule 8 of watch: a move uses up the watermark');
}
