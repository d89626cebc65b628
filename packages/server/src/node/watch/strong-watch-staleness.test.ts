import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, proposal, state } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it, vi } from 'vitest';
import { PING_MS } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { manualClock, putRow, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { StrongWatchStaleness } from './strong-watch-staleness.ts';

it('a key with an open proposal is only as fresh as the last version that its row shows', () =>
  onStore(async ({ store, time }) => {
    const [clock, key] = [manualClock(), storedKey('busy')];
    const open = new Set<RecordKey>();
    const arePendingKeysComplete = vi.fn().mockReturnValue(true);
    const values = new StrongWatchStaleness(
      stub({
        clock,
        sleeps: new Sleeps(clock),
        log: SILENT_LOG,
        store: { getRow: (of) => store.getRow(of) },
        peers: { otherStores: () => [], nodesSharingOwnStore: () => [] },
        catalog: { byId: () => undefined, layout: {} },
      }),
      stub({
        strong: {
          arePendingKeysComplete,
          pendingKeys: vi.fn().mockReturnValue(open),
          chosenFlags: { get: () => undefined },
        },
      }),
    );
    const ageOf = (name: string) =>
      values.stalenessMs(stub({ namespace: namespaceIdOf(key), keys: { has: (one) => one === name } }));
    const aSecondLater = async (accepted: number, chosen: number) => {
      await putRow(store, key, encodeRegister(state(ballot(accepted), proposal(accepted), proposal(chosen))));
      clock.nowMs += 1_000;
      expect(ageOf('other')).toBe(0);
      await time.sleep(PING_MS);
      return ageOf('busy');
    };
    expect(await aSecondLater(1, 1)).toBe(0);
    open.add(key);
    expect(await aSecondLater(2, 1)).toBe(1_000);
    expect(await aSecondLater(2, 1)).toBe(2_000);
    expect(await aSecondLater(3, 1)).toBe(3_000);
    expect(await aSecondLater(3, 2)).toBe(2_000);
    expect(await aSecondLater(3, 3)).toBe(0);
    arePendingKeysComplete.mockReturnValue(false);
    clock.nowMs += 1_000;
    expect(ageOf('other')).toBeNull();
  }));
