// @module-tag ci

import { tmpdir } from 'node:os';
import { recordKey, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import {
  DEFAULT_DEFINITION,
  type Definition,
  definitionKey,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeRegister, encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, vi } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { incompleteSidecarName } from '../../node/backup/copy-sidecars.ts';
import type { BackupRow } from '../../node/backup/segment.ts';
import {
  encodeSummary,
  type NamespaceRemovals,
  type StoreSummary,
  SUMMARY_KEY,
  shortKeyHash,
} from '../../node/backup/segment-summary.ts';
import { THREE_REGIONS } from '../../node/cluster.testing.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import { layoutRow, namespaceRow, observerOf, range, writeSegment } from '../segments.testing.ts';
import { type BackupSource, readBackup } from './read-backup.ts';

const SHOP = namespaceIdFor('shop', 1);
const [US, EU, AP, NEW_US, NEW_EU] = ['us-1.a', 'eu-1.a', 'ap-1.a', 'us-1.b', 'eu-1.b'];
const STRONG = { mode: 'strong' } as const;
const ONLY_US = { placement: { us: 1 } };
const hour = (hours: number): number => Date.UTC(2026, 0, 2, hours);

/** A full copy. Without a summary it is one of release 0.6.0. With `after`, it lacks its beginning. */
type Copy = readonly [
  store: string,
  hour: number,
  rows: readonly BackupRow[],
  summary?: Partial<StoreSummary>,
  after?: number,
  beganAtHour?: number,
];

function written(key: string, store: string, sequence: number, hours = 0): BackupRow {
  const value = sibling(dot(store, sequence), hour(hours), { body: Buffer.from(`${key}${sequence}`) });
  return { key: recordKey(SHOP, key), record: encodeRecord(record([value])) };
}

function chosen(key: string, round: number, version = round, more: Partial<RegisterValue> = {}): BackupRow {
  const writer = US as StoreId;
  const ballot = { round, proposer: proposerIdFor(writer, 'x') };
  const value = {
    ...sibling(dot(US, 1), hour(0), { body: Buffer.from(`${key}${version}`) }),
    version,
    writer,
    requests: [],
    ...more,
  };
  const accepted = { ballot, value };
  return {
    key: recordKey(SHOP, key),
    record: encodeRegister({ promised: ballot, accepted, committed: accepted, isHearsay: false }),
  };
}

/** The store has removed tombstones up to this write of ap-1, and up to this round. */
const removed = (upTo: number, isOwn = true): Partial<StoreSummary> => ({
  removed: { [SHOP]: { seen: [[AP as StoreId, upTo as Sequence]], round: upTo, isOwn } },
});
const lossOf = (...stores: string[]): Partial<StoreSummary> => ({
  losses: [{ stores: stores as StoreName[], namespaces: [SHOP], mark: versionByClock(hour(2)) }],
});

async function read(
  copies: readonly Copy[],
  settings: Partial<Definition> = {},
  more: Partial<BackupSource> = {},
  incomplete?: string,
) {
  const backup = new SimulatedTarget();
  if (incomplete)
    await backup.write(
      incompleteSidecarName({ store: EU as StoreId, copy: hour(98), epoch: 0 }, incomplete as StoreId),
      Buffer.from(''),
    );
  for (const [store, hours, rows, given, after = 0, beganAtHour = hours] of copies) {
    const start = { id: store as StoreId, sequence: 0 as Sequence, atMs: 0 };
    const summary = encodeSummary({ isBootstrapped: true, start, claims: {}, removed: {}, losses: [], ...given });
    const all = [layoutRow(THREE_REGIONS), namespaceRow('shop', settings), ...rows];
    if (given) all.push({ key: SUMMARY_KEY, record: summary });
    await writeSegment(
      backup,
      { store: start.id, copy: hour(beganAtHour), atMs: hour(hours), ...range(after, 10) },
      {},
      all,
    );
  }
  return readBackup({ backup, nowMs: hour(99), scratchDirectory: tmpdir(), ...more }, () => true, observerOf());
}

/** The restored values and what is left out, or why the restore is rejected. */
async function restored(...given: Parameters<typeof read>): Promise<string> {
  const { rows, checkNamespace } = await read(...given);
  try {
    const shop = (await rows.namespaces()).find(({ id }) => id === SHOP)!;
    await checkNamespace(shop);
    const texts: string[] = [];
    for await (const { values } of rows.keys(shop))
      texts.push(...values.map(({ body }) => String(Buffer.from(body ?? []))));
    for (const caveat of rows.caveats)
      if (caveat.kind === 'left-out')
        texts.push(`without ${caveat.risks.flatMap(({ exampleKeys }) => exampleKeys).join(' ')}`);
    return texts.join(' ');
  } catch (error) {
    if (!(error instanceof RestoreRejected)) throw error;
    const { rejection } = error;
    return rejection.kind === 'in-doubt'
      ? rejection.doubts.flatMap(({ reason, exampleKeys }) => [reason, ...exampleKeys]).join(' ')
      : rejection.kind;
  } finally {
    await rows.close();
  }
}

describe('a store that was never copied', () => {
  it('is named in a warning', async () => {
    const backup = new SimulatedTarget();
    for (const store of [US, EU])
      await writeSegment(backup, { store: store as StoreId, atMs: hour(1) }, {}, [layoutRow(THREE_REGIONS)]);
    const observer = { ...observerOf(), warn: vi.fn() };
    const { rows } = await readBackup({ backup, nowMs: hour(2), scratchDirectory: tmpdir() }, () => true, observer);
    await rows.close();
    expect(observer.warn.mock.calls).toEqual([[{ kind: 'store-absent', store: 'ap-1', atMs: hour(1) }]]);
  });
});

it('leads from a moment amid the first backup to the end of that backup, not only to the next one', async () => {
  const backups = [
    [US, 1],
    [EU, 2],
    [AP, 2],
    [US, 9],
    [EU, 9],
    [AP, 9],
  ] as const;
  const copies = backups.map(([store, hours]): Copy => [store, hours, [], {}]);
  const { rows, findNamespace, checkNamespace } = await read(copies, STRONG, { atMs: hour(1) });
  await expect(checkNamespace(await findNamespace('shop')).finally(() => rows.close())).rejects.toMatchObject({
    candidatePoints: { laterMs: expect.arrayContaining([hour(2), hour(9)]) },
  });
});

describe('a store that has lost rows', () => {
  const TWO = { ...STRONG, placement: { us: 1, ap: 1 } };
  const holder = (claim: number): Copy => [AP, 1, [written('key', AP, 1)], { claims: { [AP]: claim as Sequence } }];
  const empty = (store: string, more: Partial<NamespaceRemovals> = { coversDeletes: true }): Copy => [
    store,
    2,
    [],
    { removed: { [SHOP]: { ...removed(2).removed![SHOP]!, ...more } } },
  ];
  const register: Copy = [AP, 1, [chosen('key', 1)], {}];
  const latest = { aboveRound: 0, keys: [] };

  it.each<[string, Copy[], string, Partial<Definition>?]>([
    ['hides no value of a store that had merged its deletes', [holder(2), empty(US)], 'key1'],
    ['is believed against a store that had not', [holder(1), empty(US)], ''],
    ['is believed if its deletes are unknown', [holder(2), empty(US, {})], ''],
    ['is believed together with a second store', [holder(2), empty(US), empty(EU)], ''],
    ['hides no register that it cannot have removed', [register, empty(US, { latest })], 'key1', TWO],
    ['is believed about one that it may have removed', [register, empty(US)], '', TWO],
  ])('undetected, %s', async (_name, copies, expected, settings) => {
    expect(await restored(copies, settings)).toBe(expected);
  });

  it.each<[string, Copy[], string, Partial<Definition>?]>([
    ['hides no value', [holder(2), empty(US, {})], 'key1'],
    ['leaves the value of an outdated copy in doubt', [holder(1), empty(US)], 'older-copy key'],
    ['leaves a key deleted that another store lacks', [holder(1), empty(US), empty(EU)], ''],
    [
      'makes no majority with a store that has missed a register',
      [register, empty(US, { latest }), empty(EU, { latest })],
      'key1',
      STRONG,
    ],
    ['leaves the register of an outdated copy in doubt', [register, empty(US)], 'older-copy key', TWO],
  ])('detected later, %s', async (_name, copies, expected, settings) => {
    expect(await restored(copies, settings, { atMs: hour(3) }, US)).toBe(expected);
  });

  it('brings back no key whose tombstone it may have lost', async () => {
    const continued: Copy = [AP, 3, [], { claims: { [AP]: 2 as Sequence } }, 10, 1];
    expect(await restored([holder(1), continued, empty(US)], {}, {}, AP)).toBe('');
  });
});

describe('an older copy', () => {
  const records = [written('deleted', AP, 1), written('unsent', AP, 3)];
  const registers = [chosen('deleted', 1), chosen('late', 3)];

  it('brings back no deleted key, and keeps a write that never left its store', async () => {
    expect(
      await restored([
        [AP, 1, records, {}],
        [US, 2, [], removed(2)],
      ]),
    ).toBe('unsent3');
  });

  it.each<[string, Copy, Partial<Definition>]>([
    ['is being bootstrapped', [US, 2, [], { ...removed(2), isBootstrapped: false }], {}],
    ['is corrupt', [US, 2, [], removed(2), 5], {}],
    ['is no replica', [US, 2, [], removed(2)], { placement: { ap: 1 } }],
    ['is no replica, and was copied days later', [US, 50, [], removed(2)], { placement: { ap: 1 } }],
  ])('is not hidden by a store that %s', async (_name, later, settings) => {
    expect(await restored([[AP, 1, records, {}], later], settings)).toBe('deleted1 unsent3');
  });

  it('brings back no strong key that a majority has removed', async () => {
    expect(
      await restored(
        [
          [AP, 1, registers, {}],
          [US, 2, [], removed(2)],
          [EU, 2, [], removed(2)],
        ],
        STRONG,
      ),
    ).toBe('late3');
  });

  it('leaves a strong key in doubt that only one later store lacks, unless the user accepts that', async () => {
    const copies: Copy[] = [
      [AP, 1, registers, {}],
      [EU, 1, registers, {}],
      [US, 2, [], removed(2)],
    ];
    expect(await restored(copies, STRONG)).toBe('older-copy deleted');
    expect(await restored(copies, STRONG, { allowsMissing: true })).toBe('deleted1 late3');
  });

  it('keeps a strong key that one later store has only missed, if that lists the keys that it has removed', async () => {
    const listing = (aboveRound: number, ...keys: string[]): Copy[] => {
      const latest = { aboveRound, keys: keys.map((key) => shortKeyHash(xxh3Hashes, recordKey(SHOP, key))) };
      return [
        [AP, 1, registers, {}],
        [EU, 1, registers, {}],
        [US, 2, [], { removed: { [SHOP]: { seen: [], round: 5, isOwn: true, latest } } }],
      ];
    };
    expect(await restored(listing(0, 'other'), STRONG)).toBe('deleted1 late3');
    expect(await restored(listing(0, 'deleted'), STRONG)).toBe('older-copy deleted');
    expect(await restored(listing(1), STRONG)).toBe('older-copy deleted');
  });

  it('is left out if most disks were rolled back since, and is in doubt if fewer were', async () => {
    const claims = { [US]: 9 as Sequence, [EU]: 9 as Sequence };
    const rolledBack = (id: string): Copy => [
      id,
      3,
      [written('kept', US, 1)],
      { start: { id: id as StoreId, sequence: 5 as Sequence, atMs: hour(2) } },
    ];
    const copies: Copy[] = [[AP, 1, [written('undone', US, 9)], { claims }], rolledBack(US)];
    // So far, only a wrong clock may have made it look like that.
    expect(await restored(copies)).toBe('kept1 undone9');
    copies.push([US, 1, [], {}], [EU, 1, [], {}]);
    expect(await restored(copies)).toBe('disks-put-back');
    expect(await restored([...copies, rolledBack(EU)])).toBe('kept1');
  });

  it('is in doubt if most disks were rolled back, took new ids, and were restarted before their next copy', async () => {
    const claimsOf = (upTo: number) => ({ [US]: upTo as Sequence, [EU]: upTo as Sequence });
    const restarted = (id: string, upTo: number): Copy => [
      id,
      3,
      [written('kept', US, 1)],
      { start: { id: id as StoreId, sequence: 10 as Sequence, atMs: hour(2) }, claims: claimsOf(upTo) },
    ];
    const copies: Copy[] = [
      [AP, 1, [written('undone', US, 9)], { claims: claimsOf(9) }],
      [US, 1, [], {}],
      [EU, 1, [], {}],
      restarted(NEW_US, 5),
    ];
    expect(await restored([...copies, restarted(NEW_EU, 9)])).toBe('kept1 undone9');
    copies.push(restarted(NEW_EU, 5));
    expect(await restored(copies)).toBe('disks-put-back');
    expect(await restored(copies, {}, { withoutStores: ['ap-1'] })).toBe('kept1');
  });

  it('of release 0.6.0 is judged by what the later stores have had', async () => {
    expect(
      await restored([
        [AP, 1, records],
        [US, 1, records],
        [US, 2, []],
      ]),
    ).toBe('');
    expect(
      await restored([
        [AP, 1, records],
        [US, 2, [written('kept', AP, 2)]],
      ]),
    ).toBe('older-copy unsent');
    expect(
      await restored(
        [
          [AP, 1, registers],
          [US, 2, []],
          [EU, 2, []],
        ],
        STRONG,
      ),
    ).toBe('');
  });

  it('of release 0.6.0 is not hidden by a disk that may not have been bootstrapped', async () => {
    expect(
      await restored([
        [AP, 1, records],
        [US, 1, records],
        [NEW_US, 2, [written('new', AP, 4)]],
      ]),
    ).toBe('older-copy deleted unsent');
  });
});

describe('the copy of a lost disk', () => {
  const lost: Copy = [US, 1, [written('again', US, 1), written('lost', US, 2)], {}];
  const again = [written('again', NEW_US, 7, 3)];

  it('gives the keys that were not written since, unless it is left out', async () => {
    const copies: Copy[] = [lost, [NEW_US, 4, again, { ...lossOf('us-1'), ...removed(1, false) }]];
    expect(await restored(copies, ONLY_US)).toBe('again7 lost2 without again');
    expect(await restored(copies, ONLY_US, { withoutStores: [US] })).toBe('again7');
  });

  it('stands in for a disk that is being bootstrapped', async () => {
    expect(await restored([lost, [NEW_US, 4, [], { isBootstrapped: false }]], ONLY_US)).toBe('again1 lost2');
  });

  it('is left out once the new disk has removed tombstones that the backup lacks', async () => {
    expect(await restored([lost, [NEW_US, 4, again, { ...lossOf('us-1'), ...removed(1) }]], ONLY_US)).toBe(
      'again7 without lost again',
    );
  });

  it('gives no key that the new disk has had, and lacks in a later full copy', async () => {
    const later: Copy = [NEW_US, 9, [], { ...lossOf('us-1'), ...removed(1) }];
    const between: Copy = [NEW_US, 4, again, lossOf('us-1')];
    expect(await restored([lost, between, later], ONLY_US, { allowsMissing: true })).toBe('lost2');
    expect(await restored([lost, between, later], ONLY_US)).toBe('without lost');
  });

  it.each([
    ['a tombstone', null],
    ['a later value', Buffer.from('later')],
  ])('brings back no key of which an older copy has %s, and a newer one nothing', async (_what, body) => {
    const loss = lossOf('us-1', 'eu-1');
    const before = [written('deleted', US, 1), written('lost', US, 2)];
    const since = {
      key: recordKey(SHOP, 'deleted'),
      record: encodeRecord(record([sibling(dot(AP, 5), hour(3), { body })])),
    };
    const copies: Copy[] = [
      [US, 1, before, {}],
      [EU, 1, before, {}],
      [AP, 4, [since], loss],
      [NEW_US, 5, [], { ...loss, ...removed(5, false) }],
    ];
    expect(await restored(copies)).toBe('lost2');
  });

  it('is named if the cluster has had only an older value since', async () => {
    const having = (round: number): Copy[] => [
      [US, 1, [chosen('a', 9)], {}],
      [NEW_US, 4, [chosen('a', round)], lossOf('us-1')],
      [NEW_US, 9, [], { ...lossOf('us-1'), ...removed(9) }],
    ];
    expect(await restored(having(9), { ...ONLY_US, ...STRONG })).toBe('');
    expect(await restored(having(8), { ...ONLY_US, ...STRONG })).toBe('without a');
  });

  it('brings back no strong key that was deleted since, and then asked for', async () => {
    const without = (round: number, isTombstone: boolean): BackupRow => {
      const row = chosen('a', round, 100);
      const state = decodeRegister(row.record);
      const accepted = {
        ballot: state.promised,
        value: isTombstone
          ? {
              ...sibling(dot(US, 1), hour(3)),
              body: null,
              contentType: '',
              version: 100,
              writer: US as StoreId,
              requests: [],
            }
          : null,
      };
      return { ...row, record: encodeRegister({ ...state, accepted, committed: accepted }) };
    };
    const after = (rows: readonly BackupRow[], summary = {}) =>
      restored(
        [
          [EU, 1, [], {}],
          [US, 1, [chosen('a', 9)], {}],
          [NEW_US, 4, rows, { ...lossOf('us-1'), ...summary }],
        ],
        { ...ONLY_US, ...STRONG },
      );
    expect(await after([without(2, false)])).toBe('a9');
    expect(await after([without(1, true), without(2, false)])).toBe('');
    expect(await after([without(2, false)], removed(1))).toBe('without a');
    const asked = without(2, false);
    const promise = encodeRegister({ ...decodeRegister(asked.record), accepted: undefined, committed: undefined });
    expect(await after([without(1, true), { ...asked, record: promise }], removed(1))).toBe('');
  });

  it('does not replace a later strong value that has a lower ballot', async () => {
    const [before, since, loss] = [
      [chosen('a', 9), chosen('b', 9)],
      [chosen('a', 2, 100), chosen('b', 1)],
      lossOf('us-1', 'eu-1'),
    ];
    const copies: Copy[] = [
      [US, 1, before, {}],
      [EU, 1, before, {}],
      [AP, 3, since, loss],
    ];
    expect(await restored(copies, STRONG)).toBe('a100 b9');
    expect(await restored([...copies, [NEW_EU, 3, since, loss]], STRONG)).toBe('a100 b9');
  });

  const afterLoss = (before: readonly BackupRow[], since: readonly BackupRow[]) =>
    restored(
      [
        [US, 1, before, {}],
        [NEW_US, 4, since, lossOf('us-1')],
      ],
      { ...ONLY_US, ...STRONG },
    );
  const RAISED = versionByClock(hour(3));
  const DELETED = { body: null, contentType: '' };

  it('is left out if its strong writes meet later ones, also if either is a delete', async () => {
    const [a, b] = [chosen('a', 9), chosen('b', 9)];
    expect(await afterLoss([a], [chosen('b', 1, RAISED)])).toBe(`b${RAISED} without a`);
    expect(await afterLoss([a, b], [chosen('b', 1, RAISED, DELETED)])).toBe('without a b');
    expect(await afterLoss([chosen('a', 10, 10, DELETED)], [a, chosen('b', 1, RAISED)])).toBe(
      `a9 b${RAISED} without a`,
    );
  });

  it('is in doubt if its strong writes meet later ones, and too few stores were copied since', async () => {
    const copies: Copy[] = [
      [US, 1, [chosen('a', 9)], {}],
      [EU, 1, [chosen('a', 9)], {}],
      [AP, 3, [chosen('b', 1, RAISED)], lossOf('us-1', 'eu-1')],
    ];
    expect(await restored(copies, STRONG)).toBe('written-since-loss a');
  });

  it('is named if a strong key was written again, and not for values that have survived or ended', async () => {
    const ended = [chosen('c', 9, 9, DELETED), chosen('d', 9, 9, { expiresAtMs: hour(3) })];
    expect(await afterLoss([chosen('a', 9), chosen('b', 9), ...ended], [chosen('a', 9), chosen('b', 1, RAISED)])).toBe(
      `a9 b${RAISED} without b`,
    );
  });

  it.each([
    [STRONG, chosen('a', 8), chosen('a', 9), chosen('a', 1, RAISED), `a${RAISED}`],
    [{}, written('a', US, 1), written('a', US, 2), written('a', AP, 7, 4), 'a7'],
  ])('is named for a rewritten key unless a survivor had its write: %j', async (settings, older, last, anew, value) => {
    const loss = lossOf('us-1', 'eu-1');
    const after = (...survivor: Copy[]) =>
      restored(
        [
          [US, 1, [last], {}],
          [EU, 1, [last], {}],
          ...survivor,
          ...[AP, NEW_US, NEW_EU].map((store): Copy => [store, 9, [anew], loss]),
        ],
        settings,
      );
    expect(await after([AP, 0, [older], {}], [AP, 3, [older], loss])).toBe(`${value} without a`);
    expect(await after([AP, 0, [older], {}], [AP, 3, [last], loss])).toBe(value);
    expect(await after([AP, 1, [last], {}])).toBe(value);
  });

  it('gives the whole of a transaction of which one key still has the intent', async () => {
    const { ballot, value: next } = decodeRegister(chosen('a', 9).record).accepted!;
    const attempt = { id: 'x', proposer: ballot.proposer, keys: ['a', 'b'], rounds: [9, 9] };
    const before = [
      chosen('a', 9, 8, { markers: { intent: { attempt, next: next! }, commitMarkers: [] } }),
      chosen('b', 9, 9, { markers: { intent: undefined, commitMarkers: [attempt] } }),
    ];
    const copies: Copy[] = [
      [US, 1, before, {}],
      [NEW_US, 4, [chosen('a', 8)], lossOf('us-1')],
    ];
    // These copies have no cut.
    expect(await restored(copies, { ...ONLY_US, ...STRONG }, { allowsMissing: true })).toBe('a9 b9');
  });

  it('of release 0.6.0 is in doubt, unless the store has only taken a new id', async () => {
    expect(await restored([lost, [NEW_US, 4, again]], ONLY_US)).toBe('lost-disk lost');
    expect(await restored([lost, [NEW_US, 4, [written('again', US, 1)]]], ONLY_US)).toBe('again1');
  });
});

describe('a copy from before a namespace was there', () => {
  const RESTORED = { generation: 2, versionBase: 1 };
  const hidden = (isFilling: boolean) => ({
    kept: [{ ...DEFAULT_DEFINITION, ...RESTORED, droppedAtMs: 0, keptUntilMs: hour(9), isFilling }],
  });

  it.each<[string, Partial<Definition>, Partial<Definition>, string[]]>([
    ['leaves a restored one in doubt', {}, { ...RESTORED, ...ONLY_US }, [US]],
    ['does so too if it was being bootstrapped', hidden(true), { ...RESTORED, ...ONLY_US }, [US]],
    ['is enough if it was only dropped', hidden(false), { ...RESTORED, ...ONLY_US }, []],
    ['does not matter if a later copy has all keys', {}, RESTORED, []],
    ['lacks only later writes of a new one', {}, { generation: 2, ...ONLY_US }, []],
  ])('%s', async (_name, before, since, stores) => {
    const backup = new SimulatedTarget();
    for (const [store, hours, settings] of [
      [US, 1, before],
      [EU, 2, since],
    ] as const) {
      const body = Buffer.from(JSON.stringify({ ...DEFAULT_DEFINITION, ...settings }));
      const defined = { ...chosen('shop', hours, hours, { body }), key: definitionKey('shop') };
      await writeSegment(backup, { store: store as StoreId, atMs: hour(hours) }, {}, [
        layoutRow(THREE_REGIONS),
        defined,
      ]);
    }
    const { rows } = await readBackup({ backup, nowMs: hour(3), scratchDirectory: tmpdir() }, () => true, observerOf());
    await rows.close();
    expect(rows.risks.forNamespace(namespaceIdFor('shop', 2)).flatMap((doubt) => [...doubt.stores])).toEqual(stores);
  });
});

describe('a restore is rejected', () => {
  it('if too few stores were copied', async () => {
    expect(await restored([[AP, 1, [], {}]], ONLY_US)).toBe('not-copied');
    expect(await restored([[AP, 1, [], {}]], STRONG)).toBe('not-copied');
    const { rows, checkRolesAndTokens } = await read([[AP, 1, [], {}]]);
    await rows.close();
    expect(checkRolesAndTokens).toThrow('access-in-doubt');
  });

  it.each([
    [[US, EU], true],
    [['us-2.a', 'us-3.a', 'us-4.a', AP], false],
  ])('with tokens, unless most voters were copied: %j', async (stores, isRestored) => {
    const backup = new SimulatedTarget();
    for (const store of stores)
      await writeSegment(backup, { store: store as StoreId, atMs: hour(1) }, {}, [
        layoutRow({ us: 4, eu: 1, ap: 1 }, 'balanced'),
      ]);
    const source = { backup, nowMs: hour(3), scratchDirectory: tmpdir() };
    const { rows, checkRolesAndTokens } = await readBackup(source, () => true, observerOf());
    await rows.close();
    if (isRestored) expect(checkRolesAndTokens).not.toThrow();
    else expect(checkRolesAndTokens).toThrow('access-in-doubt');
  });

  it('if the only record of a key is corrupt', async () => {
    const corrupt: Copy = [AP, 1, [{ key: recordKey(SHOP, 'a'), record: Uint8Array.of(0xff) }], {}];
    expect(await restored([corrupt])).toBe('damaged-records a');
    expect(await restored([corrupt, [US, 1, [written('a', US, 1)], {}]])).toBe('a1');
  });
});
