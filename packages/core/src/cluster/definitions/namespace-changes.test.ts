import { describe, expect, it } from 'vitest';
import {
  type BackedUpNamespace,
  definitionAfterDrop,
  definitionAfterRecreate,
  definitionAfterRestore,
  versionByClock,
  withoutExpiredDrops,
  withRestoreTarget,
  withSettings,
  withVersionsAbove,
} from './namespace-changes.ts';
import { DEFAULT_DEFINITION, type Definition, type HiddenNamespace } from './namespace-definition.ts';

const SETTINGS = {
  mode: 'strong',
  conflict: 'lww',
  partitionBy: 'tag',
  placement: { eu: 3 },
  defaultTtlSeconds: 1,
  ledgerKeepSeconds: 2,
  quotaBytes: 3,
  localReads: ['eu'],
  keepDeletedSeconds: 4,
  atomicOnly: true,
} as const;
const SHOP: Definition = { ...DEFAULT_DEFINITION, ...SETTINGS, versionBase: 7 };
/** A version from a clock that was ahead. */
const AHEAD = versionByClock(1e12);
const oldestIn = ({ kept = [] }: Definition) => kept[0] as HiddenNamespace;

it('stores the fields of a definition in the order of earlier releases', () => {
  const fieldsOf = (stored: object) => Object.keys(JSON.parse(JSON.stringify(stored))).join(' ');
  const seconds = 'defaultTtlSeconds ledgerKeepSeconds';
  expect(fieldsOf(withSettings(undefined, { ...SETTINGS, conflict: 'siblings' }))).toBe(
    `generation isDropped mode conflict placement ${seconds} partitionBy keepDeletedSeconds atomicOnly quotaBytes localReads`,
  );
  const hidden = `generation mode conflict partitionBy placement ${seconds} quotaBytes`;
  expect(fieldsOf(oldestIn(definitionAfterDrop(SHOP, 100, 50)))).toBe(
    `${hidden} localReads keepDeletedSeconds atomicOnly versionBase droppedAtMs keptUntilMs`,
  );
  expect(fieldsOf(oldestIn(withRestoreTarget(SHOP, {}, { generation: 1 }, 100, 50)))).toBe(
    `${hidden} keepDeletedSeconds atomicOnly droppedAtMs keptUntilMs isFilling localReads versionBase`,
  );
});

it('changes only the settings that are named and can be replaced', () => {
  const change = {
    placement: 'all',
    partitionBy: 'key',
    defaultTtlSeconds: null,
    quotaBytes: null,
    localReads: 'none',
  } as const;
  expect(withSettings(SHOP, change)).toEqual({
    ...SHOP,
    defaultTtlSeconds: null,
    quotaBytes: undefined,
    localReads: undefined,
  });
});

describe('a dropped namespace', () => {
  const gone = definitionAfterDrop(SHOP, 100, 50);

  it('comes back with its placement and all other settings', () => {
    expect(definitionAfterRestore(gone, oldestIn(gone), 120)).toEqual({ ...SHOP, kept: [], lastGeneration: 1 });
  });

  it('is kept exactly until its retention ends', () => {
    expect(withoutExpiredDrops(gone, 149)).toBeUndefined();
    expect(withoutExpiredDrops(gone, 150)?.kept).toEqual([]);
  });

  it('makes way after 50 later ones of its name', () => {
    let definition = gone;
    for (let drops = 0; drops < 50; drops++)
      definition = definitionAfterDrop(definitionAfterRecreate(definition), 100, 50);
    expect(oldestIn(definition).generation).toBe(2);
  });

  it('comes back above the versions of its successor, whose id is not given out again', () => {
    const both = definitionAfterDrop({ ...definitionAfterRecreate(gone), versionBase: AHEAD }, 110, 50);
    const back = definitionAfterRestore(both, oldestIn(both), 120);
    expect(back.versionBase).toBeGreaterThan(AHEAD);
    expect(definitionAfterRecreate(definitionAfterDrop(back, 130, 0)).generation).toBe(3);
  });

  it('comes back above the versions that were lost meanwhile', () => {
    const accepted = withVersionsAbove(gone, AHEAD, 110);
    expect(definitionAfterRestore(accepted, oldestIn(accepted), 120).versionBase).toBeGreaterThan(AHEAD);
  });
});

describe('a namespace that is restored from a backup', () => {
  const filling = (present: Definition | undefined, settings = {}, inBackup: BackedUpNamespace = { generation: 1 }) =>
    oldestIn(withRestoreTarget(present, settings, inBackup, 100, 50));

  it('has the given settings, and otherwise those of the namespace that it replaces', () => {
    expect(filling(undefined, SETTINGS)).toMatchObject({ ...SETTINGS, isFilling: true, keptUntilMs: 150 });
    expect(filling(SHOP)).toMatchObject(SETTINGS);
    expect(filling(SHOP, { quotaBytes: null, localReads: 'none' })).toMatchObject({
      quotaBytes: undefined,
      localReads: undefined,
    });
    expect(filling(SHOP, { mode: 'eventual' }).localReads).toBeUndefined();
  });

  it('has a higher generation and higher versions than both the cluster and the backup', () => {
    const far = { generation: 9, versionBase: AHEAD };
    for (const { generation, versionBase } of [filling(SHOP, {}, far), filling({ ...SHOP, ...far })]) {
      expect(generation).toBe(10);
      expect(versionBase).toBeGreaterThan(AHEAD);
    }
  });
});
