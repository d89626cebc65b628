import type { StoreId } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { PING_MS } from '../../../runtime/limits.ts';
import { manualClock, SILENT_LOG } from '../../../store/context.testing.ts';
import { onStore } from '../../../store/store.testing.ts';
import { DurableGrantList } from './durable-grant-list.ts';

it('allows a lease only while its reader is on disk, which lasts a minute beyond a request or a restart', () =>
  onStore(async ({ store, time }) => {
    const pair = [namespaceIdFor('shop', 1), 'eu-1.a' as StoreId] as const;
    const clock = manualClock();
    const start = () => new DurableGrantList({ store, clock, log: SILENT_LOG });
    const first = start();
    first.requestListing(...pair);
    first.pruneAndSave();
    expect(first.requestListing(...pair)).toBe(false);
    await time.sleep(PING_MS);
    expect(first.requestListing(...pair)).toBe(true);

    const restarted = start();
    clock.nowMs = 60_000;
    restarted.pruneAndSave();
    expect(restarted.pairs()).toEqual([pair]);
    clock.nowMs += 1;
    restarted.pruneAndSave();
    expect(restarted.requestListing(...pair)).toBe(false);
    for (const onDisk of [[], [pair]]) {
      restarted.pruneAndSave();
      await time.sleep(PING_MS);
      expect(start().pairs()).toEqual(onDisk);
    }
  }));
