import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { describe, expect, it } from 'vitest';
import type { Peer } from '../cluster/peer.ts';
import { onCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { PING_MS } from '../runtime/limits.ts';
import { ClaimExchange } from './claim-exchange.ts';
import { pingWith } from './ping.testing.ts';

const STORE = 'us-1.aaaa' as StoreId;
const PEER = { claims: EMPTY_VECTOR } as Peer;

const claimsUpTo = (sequence: number): VersionVector => new Map([[STORE, sequence as Sequence]]);

function pingOf(sender: ClaimExchange, claimed: number): Message<'ping'> {
  sender.snapshot(claimsUpTo(claimed));
  const { number, since, all, changes } = sender.updateFor(PEER);
  return pingWith({ claims: all, claimUpdate: { number, since, changes } });
}

const pongOf = (receiver: ClaimExchange) => ({ confirmedClaims: receiver.lastApplied(PEER) });

/** A receiver that has received three updates from an earlier process of the sender. */
function receiverOfEarlierProcess(): ClaimExchange {
  const [earlier, receiver] = [new ClaimExchange(), new ClaimExchange()];
  for (const claimed of [101, 102, 103]) receiver.onPing(PEER, pingOf(earlier, claimed));
  return receiver;
}

describe('a node that has restarted, and gets the confirmation of an update of its earlier process', () => {
  it('is not believed to have its earlier claims, when its updates reach the same number', () => {
    const [sender, receiver] = [new ClaimExchange(), receiverOfEarlierProcess()];
    const latePong = pongOf(receiver);
    receiver.onUp(PEER);
    for (const lost of [1, 2, 3]) pingOf(sender, lost);
    sender.onPong(PEER, latePong);
    expect(receiver.onPing(PEER, pingOf(sender, 3))).toBeUndefined();
    sender.onPong(PEER, pongOf(receiver));
    expect(receiver.onPing(PEER, pingOf(sender, 3))).toEqual(claimsUpTo(3));
  });

  it('is received by a node that still has the updates of that process', () => {
    const [sender, receiver] = [new ClaimExchange(), receiverOfEarlierProcess()];
    pingOf(sender, 1);
    sender.onPong(PEER, pongOf(receiver));
    expect(receiver.onPing(PEER, pingOf(sender, 1))).toEqual(claimsUpTo(1));
  });

  it('is received by a peer that was paused meanwhile, and has missed its first pings', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { simulated, time } = cluster;
      for (let written = 0; written < 10; written++) {
        await cluster.put('ap-1', 'key', 'raises the claims of us-1');
        await time.sleep(PING_MS);
      }
      simulated.pause(cluster.member('eu-1'));
      await time.sleep(2 * PING_MS);
      cluster.crash('us-1');
      cluster.passes = (from, to, { kind }) => !(from === 'us-1' && to === 'eu-1' && kind === 'ping');
      await cluster.start('us-1');
      await time.sleep(2 * PING_MS);
      simulated.resume(cluster.member('eu-1'));
      await time.sleep(PING_MS);
      cluster.passes = () => true;
      await cluster.settle();
      expect(cluster.node('eu-1').metrics().stalenessMs).toBeLessThan(4 * PING_MS);
    }));
});
