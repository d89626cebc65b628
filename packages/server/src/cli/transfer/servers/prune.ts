import type { MeridianClient } from '@meridian/client/client';
import { inFittingParts } from '../../../bulk/fitting-parts.ts';
import { withRetries } from '../../../bulk/retry-policy.ts';
import type { Copying } from './copy.ts';

const AT_ONCE = 1_000;

/** Deletes keys, and waits until the other regions lack them too. */
export async function prune(
  { client, regions, sending }: Copying,
  keys: readonly string[],
  onProgress: (deleted: number) => void,
): Promise<void> {
  const present = async (there: MeridianClient, some: readonly string[]): Promise<readonly string[]> => {
    const reads = some.map((key) => ({ op: 'get', key }) as const);
    const results = await inFittingParts(reads, (part) =>
      withRetries(() => there.batch(part, { consistency: 'eventual' }), sending.pause),
    );
    return some.filter((_key, at) => results[at]?.status !== 404);
  };
  for (let from = 0; from < keys.length; from += AT_ONCE) {
    const some = keys.slice(from, from + AT_ONCE);
    const deletes = some.map((key) => ({ op: 'delete', key }) as const);
    const results = await inFittingParts(deletes, (part) => withRetries(() => client.batch(part), sending.pause));
    const failed = results.find(({ status }) => Number(status) >= 300 && status !== 404);
    if (failed) throw new Error(`${JSON.stringify(failed.key)} could not be deleted (status ${failed.status}).`);
    await Promise.all(regions.map((region) => region.untilArrived(some, present)));
    onProgress(from + some.length);
  }
}
