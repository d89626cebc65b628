import { BACKUP_FORMAT, FIRST_BACKUP_FORMAT } from '@meridian/core/protocol/backup-names';
import { expect, it } from 'vitest';
import { storedKey } from '../store/context.testing.ts';
import { decodeSegmentRows, SegmentWriter, UnknownSegmentFormat } from './segment.ts';

it('reads segments of every known format, and rejects others', () => {
  const row = { key: storedKey('größe'), record: Uint8Array.of(1, 2) };
  const writer = new SegmentWriter();
  writer.add(row);
  for (const format of [FIRST_BACKUP_FORMAT, BACKUP_FORMAT])
    expect([...decodeSegmentRows(writer.finish().with(0, format))]).toEqual([row]);
  for (const format of [FIRST_BACKUP_FORMAT - 1, BACKUP_FORMAT + 1])
    expect(() => [...decodeSegmentRows(writer.finish().with(0, format))]).toThrow(UnknownSegmentFormat);
});

it('restores no corrupt key under another name', () => {
  expect(() => [...decodeSegmentRows(Uint8Array.of(BACKUP_FORMAT, 1, 0xff, 0))]).toThrow('not UTF-8');
});
