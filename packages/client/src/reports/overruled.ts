import type { Overruled } from '../types.ts';
import { fieldsText } from './figures.ts';

/** One sentence for each delete or field removal that lost to a concurrent write. */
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
