import type { NamespaceId, NodeName, StoreId, StoreName } from '@meridian/core/base/ids';
import type { LeaseScope } from '@meridian/core/consensus/paxos/lease-scope';
import { describe, expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../../../test/simulation/ports/seeded-random.ts';
import { recordedLog } from '../../../recorded-log.testing.ts';
import { LEASE_GRANTOR_MS, LEASE_HOLDER_MS, PING_MS } from '../../../runtime/limits.ts';
import { onStore, type StoreAlone } from '../../../store/store.testing.ts';
import { type Grantor, LEASE_DENIAL_MS } from './grantor.ts';
import { Grants } from './grants.ts';
import { SharedGrants } from './shared-grants.ts';

const SHOP = 'shop.1' as NamespaceId;
const READER = 'eu-1.a' as StoreId;
const VIEW = {
  mayGrant: (_from: string, view: string) => view === 'same',
  suspendLeasesDuring: (work: () => unknown) => work(),
};

const start = (alone: StoreAlone, Kind: typeof Grants | typeof SharedGrants = Grants): Grantor =>
  new Kind({ ...alone, log: recordedLog() }, VIEW as never, new SeededRandom(alone.time.nowMs));

/** Asks for a lease, or renews it, and returns its number. `run` names the reader's process. */
const ask = async (grants: Grantor, run = 'one', view = 'same', scope: LeaseScope = 'all') =>
  (
    await grants.onLease('eu-1' as NodeName, { kind: 'lease', reader: READER, run, view, namespaces: [SHOP] }, scope)
  )[0] ?? null;
const readersAt = (grants: Grantor, namespace: NamespaceId) => grants.leaseHoldersIn(namespace).map(({ id }) => id);
const release = (grants: Grantor, run: string) =>
  grants.onLease('eu-1' as NodeName, { kind: 'lease', reader: READER, run, view: '', namespaces: [] }, 'all');

/** Asks with each heartbeat, and returns when a lease has just been granted. */
async function untilGranted(grants: Grantor, { time }: StoreAlone): Promise<Grantor> {
  for (let ticks = 0; !(await ask(grants)); ticks++) {
    expect(ticks).toBeLessThan(100);
    grants.onTick();
    await time.sleep(PING_MS);
  }
  return grants;
}

describe.each([
  ['an embedded', Grants],
  ['a shared', SharedGrants],
])('a lease of %s store', (_kind, Kind) => {
  const onLease = (play: (grants: Grantor, alone: StoreAlone) => Promise<void>) =>
    onStore(async (alone) => play(await untilGranted(start(alone, Kind), alone), alone));

  it('keeps its number while it is renewed, and gets another after it has lapsed', () =>
    onLease(async (grants, alone) => {
      const number = await ask(grants);
      await alone.time.sleep(LEASE_HOLDER_MS);
      expect(await ask(grants)).toBe(number);
      for (const [ms, readers] of [
        [LEASE_HOLDER_MS, [READER]],
        [PING_MS, []],
      ] as const) {
        await alone.time.sleep(ms);
        grants.onTick();
        await alone.time.sleep(100);
        expect(readersAt(grants, SHOP)).toEqual(readers);
      }
      expect(grants.hasLeaseHolders).toBe(false);
      expect(await ask(await untilGranted(grants, alone))).not.toBe(number);
    }));

  it('is not renewed for a reader that sees another cluster', () =>
    onLease(async (grants) => expect(await ask(grants, 'one', 'other')).toBeNull()));

  it('keeps its scope, and is followed by one of another scope only after it has expired', () =>
    onLease(async (grants, { time }) => {
      const [former, scope, askedAtMs] = [await ask(grants), ['eu-1' as StoreName], time.nowMs];
      while (!(await ask(grants, 'one', 'same', scope))) {
        if (time.nowMs - askedAtMs < LEASE_HOLDER_MS)
          expect(grants.leaseHoldersIn(SHOP)).toEqual([{ id: READER, scope: 'all' }]);
        expect(time.nowMs - askedAtMs).toBeLessThan(3 * LEASE_GRANTOR_MS);
        grants.onTick();
        await time.sleep(PING_MS);
      }
      expect(time.nowMs - askedAtMs).toBeGreaterThan(LEASE_HOLDER_MS);
      expect(await ask(grants, 'one', 'same', scope)).not.toBe(former);
      expect(await ask(grants)).toBeNull();
      expect(grants.leaseHoldersIn(SHOP)).toEqual([{ id: READER, scope }]);
    }));

  it('is still known after a restart, in its own namespace only', () =>
    onLease(async (_grants, alone) => {
      const restarted = start(alone, Kind);
      expect([SHOP, 'other.1' as NamespaceId].map((id) => readersAt(restarted, id))).toEqual([[READER], []]);
    }));

  it('runs out when a writer asks, and its reader gets no other for a while', () =>
    onLease(async (grants, alone) => {
      const { time } = alone;
      const grantedAtMs = time.nowMs;
      const ended = grants.onEndLease({ kind: 'endLease', reader: READER, namespace: SHOP }).then(() => time.nowMs);
      await time.sleep(PING_MS);
      await untilGranted(grants, alone);
      expect((await ended) - grantedAtMs).toBeCloseTo(LEASE_GRANTOR_MS, -1);
      expect(time.nowMs - grantedAtMs).toBeGreaterThan(LEASE_DENIAL_MS);
    }));

  it('goes on when a writer ends that of another reader', () =>
    onLease(async (grants, { time }) => {
      const number = await ask(grants);
      const ended = grants.onEndLease({ kind: 'endLease', reader: 'ap-1.a' as StoreId, namespace: SHOP });
      await time.sleep(PING_MS);
      expect(await ask(grants)).toBe(number);
      await ended;
    }));

  it('holds up a new disk and a new layout until it has run out', () =>
    onLease(async (grants, { time }) => {
      const [grantedAtMs, saveId] = [time.nowMs, vi.fn(async () => {})];
      expect(grants.haveLeasesExpiredBefore(1)).toBe(false);
      await grants.admitStoreAfterLeasesExpire('ap-1.new' as StoreId, saveId);
      expect(time.nowMs - grantedAtMs).toBeGreaterThan(LEASE_HOLDER_MS);
      expect(saveId).toHaveBeenCalledOnce();
      expect(grants.haveLeasesExpiredBefore(1)).toBe(true);
    }));
});

describe('an embedded store', () => {
  it('grants a lease only while its disk names the reader, which it forgets after a minute', () =>
    onStore(async (alone) => {
      const grants = await untilGranted(start(alone), alone);
      await alone.time.sleep(60_001);
      grants.onTick();
      expect(await ask(grants)).toBeNull();
      await alone.time.sleep(PING_MS);
      expect(readersAt(start(alone), SHOP)).toEqual([]);
    }));

  it('ends a lease at once for the process that holds it, but not for another', () =>
    onStore(async (alone) => {
      const grants = await untilGranted(start(alone), alone);
      await release(grants, 'two');
      expect(readersAt(grants, SHOP)).toEqual([READER]);
      await release(grants, 'one');
      expect(readersAt(grants, SHOP)).toEqual([]);
    }));

  it('keeps a released lease for as long as another process of the reader relies on it', () =>
    onStore(async (alone) => {
      const grants = await untilGranted(start(alone), alone);
      await alone.time.sleep(LEASE_GRANTOR_MS - 1);
      await ask(grants, 'two');
      await release(grants, 'two');
      expect(readersAt(grants, SHOP)).toEqual([READER]);
      await alone.time.sleep(1);
      expect(readersAt(grants, SHOP)).toEqual([]);
    }));
});
