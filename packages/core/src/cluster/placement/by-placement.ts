import type { Namespace } from './namespace.ts';
import { ALL_PARTITIONS, type Partition } from './partition.ts';

/** `movingFrom` is the previous placement, while a namespace's keys are being moved to a new one. */
type ModeAndPlacement = Pick<Namespace, 'mode' | 'placement' | 'movingFrom'>;

/**
 * Returns the namespaces in which some partition passes `test`, in their order. `test` may depend only on a namespace's mode and
 * placements. It runs for only one namespace per distinct combination, so that a thousand similar namespaces cost as
 * much as one.
 */
export function filterByAnyPartition<Candidate extends ModeAndPlacement>(
  namespaces: readonly Candidate[],
  test: (namespace: Candidate, partition: Partition) => boolean,
): readonly Candidate[] {
  const results = new Map<string, boolean>();
  return namespaces.filter((namespace) => {
    const cacheKey = JSON.stringify([namespace.mode, namespace.placement, namespace.movingFrom]);
    const passes = results.get(cacheKey) ?? ALL_PARTITIONS.some((partition) => test(namespace, partition));
    results.set(cacheKey, passes);
    return passes;
  });
}
