import { isIP } from 'node:net';
import { expect, it } from 'vitest';
import { withIpv6ListenIfNeeded } from './listening-family.ts';

it.each([
  [['2001:db8::1'], '[::]:8001'],
  [['127.0.1.1', '2001:db8::1'], '[::]:8001'],
  [['10.0.0.1', '2001:db8::1'], '0.0.0.0:8001'],
  [['127.0.1.1'], '0.0.0.0:8001'],
])('a node whose name has the addresses %j listens on %s', async (addresses, httpListen) => {
  const settings = { httpListen: '0.0.0.0:8001', peerListen: '10.0.0.1:9001', redisListen: undefined };
  const found = async () => addresses.map((address) => ({ address, family: isIP(address) }));
  expect(await withIpv6ListenIfNeeded(settings, 'us.example:8001', found)).toEqual({ ...settings, httpListen });
});
