import { expect, it } from 'vitest';
import type { RegionName } from '../../base/ids.ts';
import { mayRelay } from './relays.ts';

it.each([
  ['ap', ['us', 'eu'], undefined, true],
  ['ap', ['us', 'eu'], ['ap'], true],
  ['ap', ['us', 'eu'], ['us', 'eu'], false],
  ['eu', ['eu', 'eu'], undefined, true],
  ['us', ['eu', 'eu'], ['us'], false],
])('lets %s carry the traffic of %j if the cluster file allows %j: %s', (relay, ends, allowed, may) => {
  expect(mayRelay(relay as RegionName, ends as [RegionName, RegionName], allowed)).toBe(may);
});
