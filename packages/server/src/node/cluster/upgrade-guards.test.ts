import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { describe, expect, it, vi } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { Upgrade, type UpgradeDependencies } from './upgrade.ts';

const [TOO_OLD, FORMER, NEWEST] = [PROTOCOL_VERSION_MIN - 1, PROTOCOL_VERSION_MIN, PROTOCOL_VERSION_MIN + 1];
const USUAL: { madeBy: number; oldest: number; protocol: number; isLive: boolean; isRetired: boolean } = {
  madeBy: FORMER,
  oldest: FORMER,
  protocol: NEWEST,
  isLive: true,
  isRetired: false,
};

/** A node with one peer, which speaks the versions from `oldest` to `protocol`. */
async function upgrading({ store, clock }: StoreAlone, situation: Partial<typeof USUAL> = {}) {
  const { madeBy, oldest, protocol, isLive, isRetired } = { ...USUAL, ...situation };
  const peer = { node: 'eu-1', protocol, versions: { madeBy, needed: madeBy } };
  const [ofStore, ofPeers] = [vi.spyOn(store, 'requireVersion').mockResolvedValue(), vi.fn()];
  await store.setMetadataEntry('protocol', JSON.stringify({ madeBy }));
  const parts = stub<UpgradeDependencies>({
    log: SILENT_LOG,
    isRetired: () => isRetired,
    peers: { all: () => [peer], isLive: () => isLive },
    transport: {
      newestVersion: NEWEST,
      requireVersion: ofPeers,
      askVersions: vi.fn().mockResolvedValue(new Map([[peer.node, { oldest }]])),
    },
  });
  const required = () => [ofStore.mock.lastCall?.[0], ofPeers.mock.lastCall?.[0]];
  return { upgrade: new Upgrade({ ...parts, store, clock }), peer, required };
}

describe('a store that does not require the previous release', () => {
  it.each([
    ['an older one', TOO_OLD],
    ['a blank disk', NEWEST],
  ])('is left as it was while another node accepts an older protocol: %s', (_what, madeBy) =>
    onStore(async (alone) => {
      const { upgrade, required } = await upgrading(alone, { madeBy, oldest: TOO_OLD });
      await expect(upgrade.start()).rejects.toThrow(/not finished at eu-1\. Stop all nodes/);
      expect(required()).toEqual([undefined, undefined]);
    }),
  );

  it.each([{}, { oldest: TOO_OLD, isRetired: true }])('otherwise comes to require it: %j', (situation) =>
    onStore(async (alone) => {
      const { upgrade, required } = await upgrading(alone, { madeBy: TOO_OLD, ...situation });
      await upgrade.start();
      expect(required()).toEqual([FORMER, FORMER]);
    }),
  );
});

describe('finishing an upgrade', () => {
  it('is asked for by a new feature, but by none of the previous release', () =>
    onStore(async (alone) => {
      const { upgrade } = await upgrading(alone);
      await upgrade.start();
      await upgrade.ensureEnabled(FORMER, 'It works', optionsOf());
      await expect(upgrade.ensureEnabled(NEWEST, 'It works', optionsOf())).rejects.toThrow(
        'once the upgrade is finished',
      );
    }));

  it.each([{ isLive: false }, { protocol: FORMER }])('changes nothing while a peer has %j', (situation) =>
    onStore(async (alone) => {
      const { upgrade, required } = await upgrading(alone, situation);
      await upgrade.start();
      await expect(upgrade.finish(optionsOf())).rejects.toThrow('eu-1 cannot be reached or runs an earlier version');
      expect(required()).toEqual([FORMER, FORMER]);
    }),
  );

  it('names a peer that does not confirm it, and enables nothing until it has', () =>
    onStore(async (alone) => {
      const { upgrade, peer, required } = await upgrading(alone);
      await upgrade.start();
      await expect(upgrade.finish(optionsOf())).rejects.toThrow('eu-1 did not confirm it');
      expect([required(), upgrade.isEnabled(NEWEST)]).toEqual([[NEWEST, NEWEST], false]);
      peer.versions.needed = NEWEST;
      expect(await upgrade.finish(optionsOf())).toMatchObject({ isFinished: true });
    }));
});
