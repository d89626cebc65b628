import type { MeridianClient } from '@meridian/client/client';
import { expect, it } from 'vitest';
import type { CopyContext } from './copy.ts';
import { OtherRegion } from './other-regions.ts';
import { prune } from './prune.ts';

const pause = async () => undefined;

function clientAnswering(statusOf: (key: string) => number): MeridianClient {
  const batch = async (all: readonly { key: string }[]) => all.map(({ key }) => ({ key, status: statusOf(key) }));
  return { batch } as unknown as MeridianClient;
}

const copying = (client: MeridianClient, ...regions: readonly OtherRegion[]) =>
  ({ client, otherRegions: regions, sendState: { pause } }) as unknown as CopyContext;

it('deletes each of many keys once, and waits until another region lacks them too', async () => {
  const keys = Array.from({ length: 1_001 }, (_, at) => `k${at}`);
  const [deleted, progress, stillThere] = [[] as string[], [] as number[], new Set(keys)];
  const here = clientAnswering((key) => {
    deleted.push(key);
    return 204;
  });
  let gone = 0;
  const there = clientAnswering((key) => {
    if (stillThere.delete(key)) return 200;
    gone += 1;
    return 404;
  });
  await prune(copying(here, new OtherRegion('eu', there, pause)), keys, (count) => progress.push(count));
  expect([deleted, gone, progress]).toEqual([keys, 1_001, [1_000, 1_001]]);
});

it('fails if a delete is rejected, but not if the key is gone already', async () => {
  const client = clientAnswering((key) => (key === 'gone' ? 404 : 403));
  await expect(prune(copying(client), ['gone', 'kept'], () => undefined)).rejects.toThrow(
    '"kept" could not be deleted',
  );
});
