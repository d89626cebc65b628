import { expect, it } from 'vitest';
import { oldestOfBusiestAddress } from './oldest-of-busiest-address.ts';

it.each([
  ['192.0.2.1:1 192.0.2.2:1 192.0.2.2:2 192.0.2.3:1', '192.0.2.2:1'],
  ['2001:db8::1:1 2001:db8::2:1 2001:db8::2:2', '2001:db8::2:1'],
  ['192.0.2.1:1 192.0.2.2:1', '192.0.2.1:1'],
])('of the connections from %s, that from %s gives way', (remotes, oldest) => {
  expect(oldestOfBusiestAddress(remotes.split(' ').map((remote) => ({ remote })))).toEqual({ remote: oldest });
});
