import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { splitAddress } from './address.ts';
import { Dialer, haveSameAddresses, toConnectionRejection } from './dialer.ts';
import { PEER_REJECTED_PREFIX } from './handshake/handshake.ts';
import { TCP_LIMITS } from './limits.ts';

const NODE = 'b' as NodeName;
const at = (...addresses: string[]) => addresses.map((address) => ({ node: NODE, ...splitAddress(address) }));
const RANDOM = { uint32: () => 0, id: () => '' };

describe('a dialer', () => {
  it('tries the addresses in turn, and stays with one that has worked', () => {
    const dialer = new Dialer(NODE, at('old:1', '[::1]:2'), false);
    dialer.prepareRetry(0, TCP_LIMITS, RANDOM);
    dialer.authenticatedAtMs = 0;
    dialer.prepareRetry(0, TCP_LIMITS, RANDOM);
    expect(dialer.addresses).toMatchObject([
      { host: '::1', port: 2 },
      { host: 'old', port: 1 },
    ]);
  });

  it('pauses ever longer, until a connection has lasted', () => {
    const dialer = new Dialer(NODE, at('b:1'), false);
    dialer.authenticatedAtMs = 0;
    const lastedMs = [0, 0, 0, 0, TCP_LIMITS.backoffResetAfterMs - 1, TCP_LIMITS.backoffResetAfterMs];
    expect(lastedMs.map((nowMs) => dialer.prepareRetry(nowMs, TCP_LIMITS, RANDOM))).toEqual([
      50, 100, 200, 375, 375, 50,
    ]);
    expect(new Dialer(NODE, [], true).prepareRetry(0, TCP_LIMITS, RANDOM)).toBe(TCP_LIMITS.passiveDialMs);
  });

  it('notices any change of the addresses, except of their order', () => {
    const lists = [at('b:2', 'a:1'), at('a:1'), at('a:1', 'b:3'), at('a:1', 'c:2')];
    expect(lists.map((list) => haveSameAddresses(at('a:1', 'b:2'), list))).toEqual([true, false, false, false]);
  });

  it.each([
    ['version', '', true],
    ['second-node', '', true],
    ['tls', PEER_REJECTED_PREFIX, true],
    ['tls', 'ECONNRESET', false],
    ['garbage', PEER_REJECTED_PREFIX, false],
  ] as const)('blames the settings for the rejection %s "%s": %s', (rejection, reason, isOfSettings) => {
    expect(toConnectionRejection(rejection, reason)).toEqual({
      reason,
      isSettingsMismatch: isOfSettings,
      isNotInPeerLayout: false,
    });
  });
});
