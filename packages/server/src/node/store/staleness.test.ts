import { expect, it } from 'vitest';
import { Sleeps } from '../runtime/sleeps.ts';
import { manualClock, stub } from './context.testing.ts';
import { stalenessMsIn } from './staleness.ts';

it.each([
  ['eventual', 'eu', [9_000, 9_900], 100],
  ['eventual', 'eu', [undefined], null],
  ['eventual', 'ap', [undefined], 0],
  ['strong', 'eu', [9_000, 9_900], 1_000],
  ['strong', 'eu', [undefined, 9_900], 8_100],
] as const)(
  'after 10 s, a namespace of mode %s in eu whose other store in %s was caught up with at %j is stale by %j ms',
  (mode, region, timesMs, expected) => {
    const nodes = timesMs.map((atMs) => ({ region, [mode === 'strong' ? 'registersFreshAtMs' : 'freshAtMs']: atMs }));
    const clock = manualClock(10_000);
    expect(
      stalenessMsIn(
        stub({
          clock,
          sleeps: new Sleeps(clock),
          peers: { otherStores: () => [['other', nodes]], sharingStore: () => [] },
        }),
        {
          mode,
          placement: { eu: 1 },
        },
      ),
    ).toBe(expected);
  },
);
