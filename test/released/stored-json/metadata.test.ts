import type { NamespaceId, NodeName, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { type Loss, rollbackMarks } from '@meridian/core/cluster/definitions/loss';
import type { LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import type { Call } from '@meridian/core/protocol/calls';
import {
  type ChainResumeState,
  isAheadOfDisk,
  matchOwnSegment,
  recordSegments,
  unfinishedChainEnds,
} from '@meridian/server/node/backup/own-segments';
import { Upgrade } from '@meridian/server/node/cluster/upgrade';
import { loadOwnWrites, recordOwnWrites } from '@meridian/server/node/store/bootstrap/own-writes';
import { entriesForSourceClaims, readSourceClaims } from '@meridian/server/node/store/bootstrap/source-claims';
import { loadSavedChunks, type SavedNamespace, saveChunks } from '@meridian/server/node/store/chunks/saved-chunks';
import { SILENT_LOG, storedKey, stub } from '@meridian/server/node/store/context.testing';
import { type Accusation, openAccusations, saveAccusation } from '@meridian/server/node/store/losses/accusations';
import { isFenced, Losses } from '@meridian/server/node/store/losses/losses';
import { readLastLayout, recordLastLayout } from '@meridian/server/node/store/metadata/last-layout-entry';
import { type RemovalSummary, RemovedSummaries } from '@meridian/server/node/store/metadata/removed-summaries';
import { onStore } from '@meridian/server/node/store/store.testing';
import { SharedGrants } from '@meridian/server/node/strong/registers/leases/shared-grants';
import { parseSalvage, SALVAGE_METADATA, type Salvage, type Store } from '@meridian/server/ports/store';
import { describe, expect, it } from 'vitest';
import { complete, expectNote, expectText, noteNameOf, putNote, textOf } from './fixtures.ts';

const SHOP = 'shop.1' as NamespaceId;
const DISK = 'us-1.a' as StoreId;

describe('a stored loss', () => {
  const loss = complete<Loss>({
    stores: ['eu-1', 'us-1'],
    namespaces: [SHOP],
    mark: 900,
    placedBy: 4,
    shutOut: [DISK],
    isRollback: true,
  });

  /** The only replica of each key is one that was not lost. */
  function lossesOf(store: Store, epoch = 4, versionBase = 0): Losses {
    const catalog = { layout: { epoch }, byId: () => ({ versionBase }), replicas: () => [{ store: 'ap-1' }] };
    return new Losses(stub({ store, catalog }));
  }

  it('is written', () =>
    onStore(async ({ store }) => {
      await lossesOf(store).learn([loss]);
      expectNote(store, 'losses');
    }));

  it('fences its disks, also after it was accepted', () =>
    onStore(async ({ store }) => {
      await putNote(store, 'losses');
      const accepted = lossesOf(store, 4, 901);
      expect(accepted.known).toEqual([loss]);
      expect(accepted.unaccepted).toEqual([]);
      expect([DISK, store.id].map((id) => accepted.isStoreFenced(id))).toEqual([true, false]);
      expect(isFenced(stub({ id: DISK, metadataEntry: (name: string) => store.metadataEntry(name) }))).toBe(true);
    }));

  it('stays a rollback, and blocks the keys of other replicas only in another layout', () =>
    onStore(async ({ store }) => {
      await putNote(store, 'losses');
      expect(rollbackMarks(lossesOf(store).known)).toEqual([900]);
      expect([4, 5].map((epoch) => lossesOf(store, epoch).openLossFor(storedKey('a', 'shop')))).toEqual([
        undefined,
        loss,
      ]);
    }));
});

it('the evidence of a rollback is read and written', () =>
  onStore(async ({ store }) => {
    const own = complete<ReturnType<typeof loadOwnWrites>>({ rollback: 'proven', held: [[DISK, 7]] });
    await putNote(store, 'own-writes');
    expect(loadOwnWrites(store, 'suspected', true)).toEqual(own);
    await recordOwnWrites(store, loadOwnWrites(store, 'suspected', false));
    expectNote(store, 'own-writes-suspected');
    await recordOwnWrites(store, own);
    expectNote(store, 'own-writes');
  }));

it("the claims of a bootstrap's sources are read and written", () =>
  onStore(async ({ store }) => {
    const [source, claims] = ['eu-1.a' as StoreId, new Map([[DISK, 7 as Sequence]])];
    for (const [name, text] of entriesForSourceClaims(store, source, claims)) await store.setMetadataEntry(name, text);
    expectNote(store, 'source-claims');
    expect(readSourceClaims(store, source)).toEqual(claims);
  }));

it('an accusation is read and written', () =>
  onStore(async ({ store }) => {
    const accusation = complete<Accusation>({ accuser: DISK, accused: 'eu-1.a', keys: 50, samples: [7, 9] });
    await saveAccusation(store, accusation);
    expectNote(store, 'accusations');
    const peers = { bestNodeOfStore: () => ({ storeId: 'eu-1.a' }), isLive: () => true };
    const accuser = { id: DISK, metadataEntry: (name: string) => store.metadataEntry(name) };
    expect(openAccusations(stub({ peers, store: accuser }))).toEqual([accusation]);
  }));

it('the layout of the last start is read and written', () =>
  onStore(async ({ store }) => {
    const region = stub<LayoutRegion>({
      name: 'us',
      stores: [{ name: 'us-1', region: 'us', capacity: 2, correction: 1.5, joined: 2, zone: 'a' }],
      formerStores: [{ name: 'us-2', region: 'us', capacity: 1, left: 2 }],
      latitude: 1,
      longitude: 2,
      nodes: [{ name: 'us-1', region: 'us', store: 'us-1', http: 'a:1', peer: 'a:2' }],
    });
    await recordLastLayout(store, [region]);
    expectNote(store, 'last-layout');
    expect(readLastLayout(store)).toEqual([region]);
  }));

it('the summary of removed records is read and written', () =>
  onStore(async ({ store }) => {
    const removed: Required<RemovalSummary> = {
      upTo: 9 as Sequence,
      seen: new Map([[DISK, 7 as Sequence]]),
      expiredUpToMs: 1000,
      unshownAtMs: 2000,
      scope: { by: 'tag', partitions: new Map([[DISK, 8n]]) },
    };
    expectText(
      new RemovedSummaries().entriesAfterRemoval(store, new Map([[SHOP, removed]])).get(noteNameOf('removed')),
      'removed',
    );
    await putNote(store, 'removed');
    expect(new RemovedSummaries().forNamespace(store, SHOP)).toEqual(removed);
  }));

it('the chunks of a namespace are read and written', () =>
  onStore(async ({ store }) => {
    const saved = complete<SavedNamespace>({
      id: SHOP,
      rules: '1f',
      holders: [['us-1', 'eu-1']],
      chunks: [[storedKey('m', 'shop'), 3, 40, 1, 5000, 1000, 0, [[0, 'ff']]]],
    });
    await store.setMetadataEntry(noteNameOf('chunks'), `${store.id} ${store.sequence}\n${textOf('chunks')}`);
    expect(loadSavedChunks(store).get(SHOP)).toEqual(saved);
    await store.setMetadataEntry(noteNameOf('chunks'), '');
    await saveChunks(store, [saved]);
    expectText(store.metadataEntry(noteNameOf('chunks'))?.split('\n')[1], 'chunks');
  }));

describe('the protocol versions of a store', () => {
  function upgradeOf(store: Store): Upgrade {
    const transport = { newestVersion: 20, requireVersion: () => {}, askVersions: () => Promise.resolve(new Map()) };
    return new Upgrade(stub({ store, transport, peers: { all: () => [] }, log: SILENT_LOG }));
  }

  it('say which peers may connect, which features are on, and which release made the cluster', () =>
    onStore(async ({ store }) => {
      await putNote(store, 'protocol');
      const upgrade = upgradeOf(store);
      const { madeBy, needed } = upgrade.announcedVersions();
      expect({ madeBy, needed }).toEqual({ madeBy: 14, needed: 16 });
      expect([15, 16].map((version) => upgrade.isEnabled(version))).toEqual([true, false]);
      expect([14, 15].map((version) => upgrade.knowsNoStoreOlderThan(version))).toEqual([true, false]);
    }));

  it('are written', () =>
    onStore(async ({ store }) => {
      await upgradeOf(store).start();
      expectNote(store, 'protocol-of-new-store');
    }));
});

it('a salvage is read and written', () =>
  onStore(async ({ store }) => {
    const lost = [{ from: storedKey('a', 'shop'), to: storedKey('m', 'shop') }];
    const salvage = complete<Salvage>({ stage: 'filling', files: ['000007.ldb'], lost, formerIds: [DISK] });
    await putNote(store, 'salvage');
    expect(parseSalvage(store.metadataEntry(SALVAGE_METADATA))).toEqual(salvage);
    expectText(JSON.stringify(salvage), 'salvage');
    const stages: Record<Salvage['stage'], true> = { salvaged: true, filling: true, filled: true };
    expectText(JSON.stringify(Object.keys(stages)), 'salvage-stages');
  }));

it('the leases of a shared store are read and written', () =>
  onStore(async ({ store, clock }) => {
    const [reader, scope] = ['eu-1.b' as StoreId, ['eu-1' as StoreName]];
    const start = () =>
      new SharedGrants(stub({ store, clock }), stub({ mayGrant: () => true }), stub({ id: () => 'n1' }));
    const call: Call<'lease'> = { kind: 'lease', reader, run: 'run', view: 'view', namespaces: [SHOP] };
    const grants = start();
    for (let count = 0; count < 2; count++) await grants.onLease('eu-1' as NodeName, call, scope);
    await grants.onEndLease({ kind: 'endLease', reader, namespace: SHOP });
    expectNote(store, 'shared-leases');

    await putNote(store, 'shared-leases');
    expect(start().leaseHoldersIn(SHOP)).toEqual([{ id: reader, scope }]);
    expect(await start().onLease('eu-1' as NodeName, call, scope), 'an ending lease is not renewed').toEqual([]);
  }));

describe("a store's own backup segments", () => {
  const segment = stub<SegmentName>({ copy: 2, upTo: 9 as Sequence, atMs: 1000, isEnd: true });
  const own = { ...segment, ...complete<ChainResumeState>({ beganAt: 5, landmarks: [6, 8] }) };

  it('are recognized', () =>
    onStore(async ({ store }) => {
      await putNote(store, 'backup-segments');
      expect(matchOwnSegment(store, segment)).toEqual(own);
      expect(unfinishedChainEnds(store)).toEqual([]);
      const older = { ...segment, atMs: 999 };
      expect(['nightly', 'other'].map((target) => isAheadOfDisk(store, target, older))).toEqual([false, true]);
    }));

  it('are written', () =>
    onStore(async ({ store }) => {
      await recordSegments(store, 'nightly', [own]);
      expectNote(store, 'backup-segments');
    }));
});
