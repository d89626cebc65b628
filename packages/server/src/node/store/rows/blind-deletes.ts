import { BoundedMap } from '@meridian/core/base/bounded-map';
import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { incarnationOf } from '@meridian/core/record/causality/causal-metadata';
import { type Dot, sameDot } from '@meridian/core/record/causality/dot';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { hiddenFromReadsAtMs, isReadable } from '@meridian/core/replication/stored-record';
import type { RecordWrite, UpdateView } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';

/** A connected watcher reads a row within milliseconds. One that reads it later only gets a needless event. */
const KEYS_MAX = 10_000;

/**
 * Under last writer wins, a delete stores a tombstone even if it finds no record. This class remembers the rows that have
 * held nothing but such *blind* tombstones, so that watchers get no event for them.
 *
 * A row alone cannot tell. Say that store A has garbage-collected the tombstone of a value, and then deletes the key
 * again. At store B, the blind tombstone replaces the first one, which a watcher there may not have read yet.
 */
export class BlindDeletes {
  /** The latest tombstone of each row. It reveals a row that has since changed, also through another node of the store. */
  readonly #dots = new BoundedMap<RecordKey, Dot>(KEYS_MAX);

  /** `keys` are the keys of the update, in the order of `view`. */
  onWrites(writes: readonly RecordWrite[], keys: readonly RecordKey[], view: UpdateView, catalog: Catalog): void {
    // A store that is gaining a key has no row of it, although the key may have had a value.
    if (catalog.layout.isChanging) return;
    let indexByKey: ReadonlyMap<RecordKey, number> | undefined;
    for (const { key, record } of writes) {
      const dot = record && isLastWriterWins(key, catalog) && blindTombstoneIn(record);
      if (!dot) continue;
      indexByKey ??= new Map(keys.map((one, at) => [one, at]));
      const replaced = view.record(indexByKey.get(key) as number);
      if (!replaced || this.has(key, replaced)) this.#dots.set(key, dot);
      else this.#dots.delete(key);
    }
  }

  /** Whether this row is known to have held only blind tombstones. */
  has(key: RecordKey, row: Uint8Array): boolean {
    const remembered = this.#dots.get(key);
    const dot = remembered && blindTombstoneIn(row);
    return dot !== undefined && sameDot(dot, remembered as Dot);
  }
}

function isLastWriterWins(key: RecordKey, catalog: Catalog): boolean {
  const namespace = catalog.byId(namespaceIdOf(key));
  return (
    namespace !== undefined && namespace !== 'dropped' && namespace.mode === 'eventual' && namespace.conflict === 'lww'
  );
}

/** The latest tombstone of a record that has only blind ones. Those belong to no incarnation of their key. */
function blindTombstoneIn(row: Uint8Array): Dot | undefined {
  if (hiddenFromReadsAtMs(row) !== 0 || !isReadable(row)) return undefined;
  const { siblings, changes } = decodeRecord(row);
  return !changes && siblings.every((one) => !one.body && incarnationOf(one).lastMs === 0)
    ? siblings[0]?.dot
    : undefined;
}
