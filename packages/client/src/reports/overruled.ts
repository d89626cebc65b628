// Formats a key's *overruled* writes for display: deletes and field removals that had no effect, because a concurrent
// write won the conflict.

import type { Overruled } from '../api/types.ts';
import { fieldsText } from './figures.ts';

/** One sentence per overruled write. Fields that were removed in the same region at the same time share a sentence. */
export function overruledSentences(
  overruled: readonly Overruled[] = [],
  timeText = (time: string) => time,
): readonly string[] {
  const pathsByOrigin = new Map<string, Overruled['path'][]>();
  for (const { path, region, time } of overruled) {
    const origin = `in ${region ?? 'a removed region'} (${timeText(time)})`;
    pathsByOrigin.set(origin, [...(pathsByOrigin.get(origin) ?? []), path]);
  }
  return [...pathsByOrigin].map(([origin, paths]) => {
    // An empty path stands for the whole key.
    const write = paths.some((path) => path.length === 0)
      ? 'A delete of this key'
      : `A removal of ${fieldsText(paths)}`;
    return `${write} ${origin} was overruled by a concurrent write.`;
  });
}
