import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { FieldMap } from '@meridian/core/record/legacy/field-map';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import {
  type CorruptFile,
  readCorruptionReport,
  writeCorruptionReport,
} from '@meridian/server/adapters/leveldb/corruption/corrupt-file';
import { applyEntryToState, decodeEntry, LogEntryWriter } from '@meridian/server/adapters/leveldb/log/log-entry';
import {
  jsonBytes,
  type MigrationOrigin,
  parseJsonBytes,
  type StoredHead,
} from '@meridian/server/adapters/leveldb/stored-form';
import { Presence } from '@meridian/server/adapters/postgres/presence';
import { temporaryDirectory } from '@meridian/server/adapters/temporary-directory.testing';
import { stub } from '@meridian/server/node/store/context.testing';
import { describe, expect, it } from 'vitest';
import { complete, expectText, textOf } from './fixtures.ts';

const DISK = 'us-1.a' as StoreId;
const POSITION = complete<StreamPosition>({ cursor: 7, applied: 6, isFilled: true });

describe('the embedded engine reads and writes', () => {
  function expectBothWays(value: object, fixture: string): void {
    expect(parseJsonBytes(Buffer.from(textOf(fixture)))).toEqual(value);
    expectText(jsonBytes(value), fixture);
  }

  it('its head, replication positions and origin', () => {
    const log = { logNumber: 3, logSalt: 77, logBytes: 4096 };
    expectBothWays(complete<StoredHead>({ format: 10, id: DISK, sequence: 9, ...log, isSound: true }), 'engine-head');
    expectBothWays(POSITION, 'engine-position');
    const origin = complete<MigrationOrigin>({ mark: 'm1', lastWrite: 'w1', formerBirth: 'b1', birth: 'b2' });
    expectBothWays(origin, 'engine-origin');
  });

  it('changes of metadata in its log', () => {
    const stateWith = (origin: string, notes: readonly (readonly [string, string])[]) => ({
      id: DISK,
      sequence: 9 as Sequence,
      positions: new Map([[origin as StoreId, POSITION]]),
      notes: new Map(notes),
    });
    const [before, after] = [stateWith('eu-1.a', []), stateWith('eu-1.b', [['a', 'b']])];
    const entry = new LogEntryWriter(77).encode(1, { before, after, rows: [], removed: [] });
    expect(entry.toString('latin1')).toContain(textOf('log-entry'));
    expect(applyEntryToState(before, decodeEntry(entry))).toEqual(after);
  });

  it('its report of corrupt files', async () => {
    const files = [complete<CorruptFile>({ name: '000007.ldb', blocks: [{ first: 'ra', last: 'rm' }] })];
    const [read, written] = [temporaryDirectory(), temporaryDirectory()];
    writeFileSync(join(read, 'damage.json'), textOf('corruption-report'));
    expect(await readCorruptionReport(read)).toEqual(files);
    await writeCorruptionReport(written, files);
    expectText(readFileSync(join(written, 'damage.json')), 'corruption-report');
  });
});

describe("a node's entry in PostgreSQL", () => {
  function presenceOf(cluster: string, run: (statement: unknown, ...values: unknown[]) => Promise<string[][]>) {
    const settings = { host: 'db', port: 5432, database: 'main', schema: 'meridian' };
    const parts = {
      connections: { settings, systemIdentifier: '42' },
      reads: { run },
      clock: { wallMs: () => 600_001, monotonicMs: () => 0 },
    };
    return new Presence(stub(parts), stub({ cluster, node: 'us-1', fingerprint: 'f1', clusterFingerprints: ['f2'] }));
  }

  it('keeps out other clusters only', async () => {
    const run = () => Promise.resolve([[textOf('postgres-presence')]]);
    await presenceOf('shop', run).rejectOtherClusters();
    await expect(presenceOf('bank', run).rejectOtherClusters()).rejects.toMatchObject({ problem: 'IN_USE' });
  });

  it('is written', async () => {
    let entry: string | undefined;
    await presenceOf('shop', (_statement, _tag, text) => {
      entry = String(text);
      return Promise.resolve([['1']]);
    }).renewIfDue();
    expectText(entry, 'postgres-presence');
  });
});

it('the fields of a hash in the format of 0.4.0 are read', () => {
  const merging = FieldMap.merged([{ text: textOf('legacy-fields'), write: undefined }]);
  let step = merging.next();
  while (!step.done) step = merging.next();
  expect(step.value.get('stock')).toBe('7');
});
