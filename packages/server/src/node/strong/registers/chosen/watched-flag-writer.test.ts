import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it, vi } from 'vitest';
import { StoreFullError } from '../../../../ports/store.ts';
import { storedKey, stub } from '../../../store/context.testing.ts';
import { onStore } from '../../../store/store.testing.ts';
import { WatchedFlagWriter } from './watched-flag-writer.ts';

it('writes all flags of a namespace once it is watched, and new ones until the watchers have gone', () =>
  onStore(async ({ clock, time }) => {
    const keys = Array.from({ length: 513 }, (_none, at) => storedKey(`${at}`));
    const flagAsChosen = vi.fn().mockRejectedValue(new StoreFullError());
    const written = () => flagAsChosen.mock.calls.flatMap(([ballots]) => [...ballots.keys()]);
    const flags = new WatchedFlagWriter(
      stub({ keys: vi.fn().mockReturnValue([...keys, storedKey('a', 'other')]), get: () => ({}) }),
      stub({ flagAsChosen }),
      clock,
    );
    for (let asked = 0; asked < 2; asked++) {
      await flags.watch(namespaceIdFor('default', 1));
      expect(written()).toEqual(keys);
    }
    for (const key of ['watched', 'too late']) {
      flags.onUnwrittenFlag(storedKey(key));
      await time.sleep(10_001);
    }
    expect(written().slice(keys.length)).toEqual([storedKey('watched')]);
  }));
