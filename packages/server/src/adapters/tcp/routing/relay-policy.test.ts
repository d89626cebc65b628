import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { manualClock, stub } from '../../../node/store/context.testing.ts';
import { TCP_LIMITS } from '../limits.ts';
import type { PeerLink } from '../peer-link.ts';
import { RelayPolicy } from './relay-policy.ts';

const [EU, AP] = ['eu-1', 'ap-1'] as [NodeName, NodeName];
const link = (isAwaitingData = false, silentMs = 0, via?: NodeName) =>
  stub<PeerLink>({ via, main: { isAwaitingData, receivedAtMs: -silentMs } });

/** The policy of the node `us-1`, which has these links. */
const policyOf = (links: Record<string, PeerLink>, more: Partial<ConstructorParameters<typeof RelayPolicy>[0]> = {}) =>
  new RelayPolicy({
    node: 'us-1' as NodeName,
    clock: manualClock(),
    limits: TCP_LIMITS,
    liveLinks: new Map(Object.entries(links) as [NodeName, PeerLink][]),
    relayRegions: undefined,
    regionOf: (node) => node.slice(0, 2) as RegionName,
    gradeOf: () => 0,
    hasRoom: () => true,
    ...more,
  });

describe('a relayed route', () => {
  it.each([
    ['that has long been idle', link(false, 60_000), true],
    ['that awaits a response', link(true, TCP_LIMITS.redialAfterSilenceMs - 1), true],
    ['whose response is overdue', link(true, TCP_LIMITS.redialAfterSilenceMs), false],
    ['that is itself relayed', link(false, 0, 'sa-1' as NodeName), false],
    ['that is down', undefined, false],
  ])('may include a link %s, or not, as either hop', (_what, hop, isUsed) => {
    const policy = policyOf(hop ? { [AP]: hop } : {});
    expect([policy.relaysTo(EU), policy.mayRelayBetween(EU, AP)]).toEqual([isUsed ? [AP] : [], isUsed]);
  });

  it('leads neither through the peer itself, nor through a region that may not relay', () => {
    const policy = policyOf({ [EU]: link(), [AP]: link(), 'sa-1': link() }, { relayRegions: ['eu', 'sa'] });
    expect([policy.relaysTo(EU), policy.mayRelayBetween(EU, AP)]).toEqual([['sa-1'], false]);
  });

  it('is rejected by a node that has no room for it', () => {
    expect(policyOf({ [AP]: link() }, { hasRoom: () => false }).mayRelayBetween(EU, AP)).toBe(false);
  });

  it('prefers relays with a good grade, and among them those in a third region', () => {
    const links = { 'sa-1': link(), 'us-2': link(), 'eu-2': link(), [AP]: link() };
    const policy = policyOf(links, { gradeOf: (node) => Number(node === 'sa-1') });
    expect(policy.relaysTo(EU)).toEqual([AP, 'us-2', 'eu-2', 'sa-1']);
  });
});
