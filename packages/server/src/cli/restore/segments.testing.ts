import { recordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { type SegmentName, segmentName } from '@meridian/core/protocol/backup-names';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { SegmentWriter } from '../../node/backup/segment.ts';
import type { Backup } from '../../ports/backup-target.ts';

const STORE = 'us.abc' as StoreId;
const RANGE = { after: 0 as Sequence, upTo: 1 as Sequence, isEnd: true };

/** Writes a segment with records of the default namespace, as the node of a store does. By default, it is a whole copy. Returns its name. */
export async function writeSegment(
  backup: Backup,
  given: Pick<SegmentName, 'atMs'> & Partial<SegmentName>,
  records: Readonly<Record<string, VersionedRecord>> = {},
): Promise<string> {
  const segment = new SegmentWriter();
  for (const [key, record] of Object.entries(records))
    segment.add({ key: recordKey(namespaceIdFor('default', 1), key), record: encodeRecord(record) });
  const name = segmentName({ store: STORE, copy: given.atMs, epoch: 0, ...RANGE, ...given });
  await backup.target.write(name, await backup.encode(segment.take()));
  return name;
}
