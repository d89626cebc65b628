import type { Dispute } from '@meridian/client/api/types';
import { formatKey } from './printable.ts';

/** For example, `a, b (in default), c (in locks)`. */
export function sampleKeysText(samples: Dispute['samples']): string {
  return [...Map.groupBy(samples, ({ namespace }) => namespace)]
    .map(([namespace, ofNamespace]) => `${ofNamespace.map(({ key }) => formatKey(key)).join(', ')} (in ${namespace})`)
    .join(', ');
}
