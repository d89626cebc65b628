import { describe, expect, it } from 'vitest';
import { applyEdit, sourceOf } from './source-edits.ts';
import { MUTATIONS } from './table.ts';

describe('the text that a mutation replaces', () => {
  it.each(Object.entries(MUTATIONS))('occurs exactly once: %s', (_name, { edits }) => {
    for (const edit of edits) expect(applyEdit(sourceOf(edit), edit)).not.toBe(sourceOf(edit));
  });
});
