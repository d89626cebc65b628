import { type NamespaceId, recordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { segmentName } from '@meridian/core/protocol/backup-names';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { CodedBackup } from '@meridian/server/adapters/backup/coded-backup';
import { listBackup } from '@meridian/server/node/backup/listing';
import { runsToPack, writePack } from '@meridian/server/node/backup/pack-segments';
import { SegmentWriter } from '@meridian/server/node/backup/segment';
import { SimulatedTarget } from '../simulation/ports/simulated-target.ts';

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];
const EVERY_MS = 10_000;
const SEGMENTS_OF_DAY = DAY_MS / EVERY_MS;
const STORES = ['us-1.aaaa', 'eu-1.aaaa', 'ap-1.aaaa'] as const;
const KEYS_OF_SEGMENT = 10;
export const AGED_KEY = 'cart:0';

/**
 * The objects of three stores that were written to all the time for 35 days, packed as their nodes would have done. The latest copies are a
 * week old, which is the worst case for a reader. All days have the same bytes.
 */
export async function agedBackup(publicKey?: string): Promise<ReadonlyMap<string, Uint8Array>> {
  const nowMs = Date.now();
  const target = new SimulatedTarget();
  const coded = new CodedBackup(target, { publicKey });
  const day: Uint8Array[] = [];
  for (let at = 0; at < SEGMENTS_OF_DAY; at++) day.push(await coded.encode(segmentOf(at)));
  const objects = new Map<string, Uint8Array>();
  for (let weeks = 5; weeks > 0; weeks--) {
    const copy = nowMs - weeks * 7 * DAY_MS;
    for (let at = 0; at < 7 * SEGMENTS_OF_DAY; at++) {
      const range = { after: at as Sequence, upTo: (at + 1) as Sequence, atMs: copy + at * EVERY_MS, isEnd: true };
      target.objects.set(segmentName({ store: STORES[0] as StoreId, copy, epoch: 0, ...range }), day[at % day.length]!);
    }
    for (const run of runsToPack((await listBackup(target)).segments, nowMs, { shortMs: HOUR_MS, longMs: DAY_MS }))
      if (await writePack(target, run)) for (const { object } of run) target.objects.delete(object.name);
    for (const [name, bytes] of target.objects)
      for (const store of STORES) objects.set(name.replace(STORES[0], store), bytes);
    target.objects.clear();
  }
  return objects;
}

function segmentOf(number: number): Uint8Array {
  const segment = new SegmentWriter();
  for (let at = 0; at < KEYS_OF_SEGMENT; at++) {
    const value = record([
      sibling(dot(STORES[0], 1 + number * KEYS_OF_SEGMENT + at), 1, { body: Buffer.alloc(100, 'v') }),
    ]);
    segment.add({
      key: recordKey('default.1' as NamespaceId, `cart:${(number * KEYS_OF_SEGMENT + at) % 20_000}`),
      record: encodeRecord(value),
    });
  }
  return segment.finish();
}
