import { type NamespaceId, namespaceIdOf, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { SegmentName } from '@meridian/core/protocol/backup-names';
import { descends, EMPTY_VECTOR, join } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { BackupRow } from '../node/backup/segment.ts';
import type { StorePoint } from './restore-point.ts';

/**
 * Finds the rows of a damaged copy that must not be restored. The missing part may have deleted a key, and the other stores may have been
 * copied only after they had removed its tombstone. So a row from before the damage is left out if the intact stores have got its write:
 * they have the key as it is now. A write that has not left its store, because that was cut off, is kept.
 */
export class OutdatedRows {
  /** The stores in the order in which they must be read. */
  readonly point: readonly StorePoint[];
  readonly #damagedUpTo: ReadonlyMap<StoreName, number>;
  readonly #covered: ReadonlySet<NamespaceId>;
  readonly #intactAtMs: number;
  /** The last write of each origin that an intact store has. Streams keep the order, so it has got the earlier ones too. */
  #reached = EMPTY_VECTOR;

  /** `covered` are the namespaces of which the intact stores have every key. */
  constructor(
    point: readonly StorePoint[],
    damagedUpTo: ReadonlyMap<StoreName, number>,
    covered: ReadonlySet<NamespaceId>,
  ) {
    const intact = point.filter(({ store }) => !damagedUpTo.has(store));
    this.point = [...intact, ...point.filter(({ store }) => damagedUpTo.has(store))];
    this.#damagedUpTo = damagedUpTo;
    this.#covered = covered;
    this.#intactAtMs = Math.min(...intact.map(({ atMs }) => atMs));
  }

  /** Must be called for every row. */
  isOutdated(segment: SegmentName, { key, record }: BackupRow): boolean {
    const damagedUpTo = this.#damagedUpTo.get(storeNameOf(segment.store));
    if (damagedUpTo === undefined) {
      if (!isRegisterBytes(record) && isReadable(record)) this.#reached = join(this.#reached, decodeVector(record));
      return false;
    }
    if (segment.after >= damagedUpTo || !this.#covered.has(namespaceIdOf(key)) || !isReadable(record)) return false;
    // A value that consensus has chosen is on a majority, and so in an intact store that was copied later.
    return isRegisterBytes(record) ? segment.atMs < this.#intactAtMs : descends(this.#reached, decodeVector(record));
  }
}
