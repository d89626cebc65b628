import { expect, it, vi } from 'vitest';
import { PING_MS } from '../runtime/limits.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { ReturnedStore } from './returned-store.ts';

it('a retired store takes one new id, enters it in the layout, and only then asks for the streams', () =>
  onStore(async ({ store, clock, time }) => {
    const events: string[] = [];
    let isOwner = false;
    const takeNewIdAfterRetirement = vi.fn().mockImplementation((then) => {
      events.push('new id');
      then();
    });
    const latest = { retired: [{ store: 'us-1', since: 3, ids: [] }] };
    const change = vi
      .fn()
      .mockImplementation((_options, changed) => events.push(changed(latest).retired[0].returnedAs));
    const { job } = new ReturnedStore(
      { store, clock, log: SILENT_LOG, catalog: stub({ layout: { latest } }) },
      stub({
        identity: { takeNewIdAfterRetirement },
        agreement: { change },
        linkOwner: { isTaskAssignedHere: () => isOwner },
        followAllAgain: () => void events.push('follow'),
      }),
    );
    job.onTick();
    expect(events).toEqual([]);
    isOwner = true;
    for (let tick = 0; tick < 3; tick++) {
      job.onTick();
      await time.sleep(PING_MS);
    }
    expect(events).toEqual(['new id', store.id, 'follow']);
  }));
