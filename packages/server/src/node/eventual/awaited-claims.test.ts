import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { WELL } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import { stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { AwaitedClaims } from './awaited-claims.ts';

const USUAL = {
  isBootstrapped: true,
  peerEpoch: 0,
  file: 1,
  isCarried: true,
  queuedBytes: 0,
  origin: 'us.a',
  claim: 5,
  epochAtClaim: 0,
};

it.each([
  ['is confirmed by a claim that covers it', {}, true],
  ['is not confirmed by an earlier claim', { claim: 4 }, false],
  ['is not confirmed by a claim about another disk', { origin: 'us.b' }, false],
  ['is not confirmed after the layout has changed', { epochAtClaim: 1 }, false],
  ['relies on no store that is not bootstrapped', { isBootstrapped: false }, false],
  ['relies on no store in another phase of the layout', { peerEpoch: 1 }, false],
  ['relies on no store with another cluster file', { file: 2 }, false],
  ['does not wait for a stream that is behind', { isCarried: false }, false],
  ['does not wait behind a queue', { queuedBytes: 1 }, false],
])('a write %s', (_title, changes, isConfirmed) =>
  onStore(async ({ clock }) => {
    const {
      isBootstrapped,
      peerEpoch,
      file: fingerprint,
      isCarried,
      queuedBytes,
      origin,
      claim,
      epochAtClaim,
    } = {
      ...USUAL,
      ...changes,
    };
    const peer = stub<Peer>({
      storeName: 'eu',
      isBootstrapped,
      layoutProgress: { epoch: peerEpoch },
      layout: { fingerprint },
    });
    const [layout, replicas] = [{ epoch: 0 }, [{ store: 'eu', region: 'eu' }]];
    const claims = new AwaitedClaims(
      stub({
        clock,
        self: { store: 'us', region: 'us' },
        store: { id: 'us.a' },
        layoutFingerprint: () => 1,
        appliedSequences: { areSessionsInUse: false },
        bootstrap: { isBootstrapped: () => true },
        catalog: { layout, replicas: () => replicas },
        links: { queuedBytes: () => queuedBytes },
        peers: {
          ownHealth: {},
          isStoreLive: () => true,
          bestNodeOfStore: () => peer,
          gradeOf: () => WELL,
          rttMs: () => 1,
        },
      }),
      { carries: () => isCarried, sendBatchNow() {}, sendToRegionNow() {} },
    );
    const waiting = claims.wait(stub({ store: 'us.a', sequence: 5, bytes: 1, replicas, needed: 1, leftMs: 2_000 }));
    layout.epoch = epochAtClaim;
    claims.onClaim(peer, origin as StoreId, claim as Sequence);
    expect(await waiting).toEqual(isConfirmed ? [peer] : undefined);
  }),
);
