import { recordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import {
  buildLayoutDefinition,
  LAYOUT_DEFINITION_NAME,
  withStableLayout,
} from '@meridian/core/cluster/definitions/layout-definition';
import {
  DEFAULT_DEFINITION,
  type Definition,
  definitionKey,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { type Voting, withVoters } from '@meridian/core/cluster/placement/voters';
import { type SegmentName, segmentName } from '@meridian/core/protocol/backup-names';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { type BackupRow, SegmentWriter } from '../node/backup/segment.ts';
import { layoutOf, type Regions } from '../node/cluster.testing.ts';
import type { Backup } from '../ports/backup-target.ts';
import type { Observer, Warning } from './contract/dependencies.ts';

const STORE = 'us.abc' as StoreId;
const RANGE = { after: 0 as Sequence, upTo: 1 as Sequence, isEnd: true };

/**
 * Writes a segment with records of the default namespace, and further rows, as the node of a store does. By default, it is a whole copy.
 * Returns its name.
 */
export async function writeSegment(
  backup: Backup,
  given: Pick<SegmentName, 'atMs'> & Partial<SegmentName>,
  records: Readonly<Record<string, VersionedRecord>> = {},
  rows: readonly BackupRow[] = [],
): Promise<string> {
  const segment = new SegmentWriter();
  for (const [key, record] of Object.entries(records))
    segment.add({ key: recordKey(namespaceIdFor('default', 1), key), record: encodeRecord(record) });
  for (const row of rows) segment.add(row);
  const name = segmentName({ store: STORE, copy: given.atMs, epoch: 0, ...RANGE, ...given });
  await backup.target.write(name, await backup.encode(segment.finish()));
  return name;
}

export const range = (after: number, upTo: number) => ({ after: after as Sequence, upTo: upTo as Sequence });

export function textRecord(text: string): VersionedRecord {
  return record([sibling(dot(STORE, 1), 1, { body: Buffer.from(text) })]);
}

/** The row of a key whose value is its name. */
export function keyRow(namespace: string, key: string): BackupRow {
  return { key: recordKey(namespaceIdFor(namespace, 1), key), record: encodeRecord(textRecord(key)) };
}

export function catalogRow(name: string, definition: object): BackupRow {
  return { key: definitionKey(name), record: encodeRecord(textRecord(JSON.stringify(definition))) };
}

export function namespaceRow(name: string, settings: Partial<Definition> = {}): BackupRow {
  return catalogRow(name, { ...DEFAULT_DEFINITION, ...settings });
}

export function layoutRow(regions: Regions, voting?: Voting): BackupRow {
  const layout = layoutOf(regions);
  const first = buildLayoutDefinition(layout);
  const definition = voting ? withStableLayout(first, withVoters([], layout.regions, [], voting)) : first;
  return catalogRow(LAYOUT_DEFINITION_NAME, definition);
}

/** An observer that adds its warnings to a list, and shows no progress. */
export function observerOf(warnings: Warning[] = []): Observer {
  return {
    warn: async (warning) => void warnings.push(warning),
    progress: () => ({ update: () => {}, stop: () => {} }),
  };
}
