// Parses and encodes a PostgreSQL store's state: its id, sequence, replication positions and metadata entries.

import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { TransactionRef } from '../../ports/store.ts';
import { doMarkersDiffer, type Markers } from '../shared-store/records-marker.ts';
import type { StateReadResult } from '../shared-store/shared-database.ts';
import { PostgresFailure } from './failures.ts';
import type { StatementResult } from './pipeline.ts';

/** The metadata entries from an earlier read. */
export interface KnownMetadata {
  /** Changes with the metadata entries. It is random, because a counter could repeat after a restore from a backup. */
  readonly tag: string;
  /** The metadata entries, by name. */
  readonly notes: ReadonlyMap<string, string>;
}

export interface ParsedStateRow {
  readonly state: StateReadResult;
  readonly metadataTag: string;
  readonly markers: Markers;
}

export const STORE_MISSING_MESSAGE =
  'the database does not contain the store any more: check whether its tables were emptied, or the database URL leads elsewhere';
const NO_METADATA: ReadonlyMap<string, string> = new Map();

/** The cells of the state row. `StateRowParser.parse` names them. */
type StateCells = [StoreId, Sequence, number, string, string | null, string, string, string | null, ...MarkerCells];
type MarkerCells = [inState: string | null, inRecords: string | null];

/**
 * Parses the row of the latest transaction, which holds the store's state. Every transaction reads this row, so positions are
 * parsed only if they changed, and metadata entries are sent only if they changed: one entry may hold a whole layout.
 */
export class StateRowParser {
  #cachedMetadata: KnownMetadata = { tag: '', notes: NO_METADATA };
  #positionsText = '';
  #positions: ReadonlyMap<StoreId, StreamPosition> = new Map();

  /** The cached metadata entries. Pass their tag to the statement that reads the row, and pass this object to `parse` with the result. */
  get cachedMetadata(): KnownMetadata {
    return this.#cachedMetadata;
  }

  /**
   * `seen` is the latest transaction known to the caller. The state's `hasKnownTransaction` says whether the database
   * still has it.
   * @throws PostgresFailure if the row is gone. Its kind, `refused`, means that a retry would fail too.
   */
  parse({ rows }: StatementResult, known: KnownMetadata, seen: TransactionRef): ParsedStateRow {
    const cells = rows[0] as StateCells | undefined;
    if (cells === undefined) throw new PostgresFailure('refused', STORE_MISSING_MESSAGE);
    const [
      id,
      sequence,
      version,
      transaction,
      nameAtSeenVersion,
      positionsText,
      metadataTag,
      metadataText,
      inState,
      inRecords,
    ] = cells;
    const markers = { inState, inRecords };
    // `metadataText` is null if the cached entries are current, or if the store has never had metadata entries.
    const notes =
      metadataText === null
        ? metadataTag === known.tag
          ? known.notes
          : NO_METADATA
        : new Map(JSON.parse(metadataText) as [string, string][]);
    if (metadataText !== null) this.#cachedMetadata = { tag: metadataTag, notes };
    if (positionsText !== this.#positionsText) {
      this.#positions = parsePositions(positionsText);
      this.#positionsText = positionsText;
    }
    const hasKnownTransaction = includesTransaction(seen, { id, version, transaction }, nameAtSeenVersion);
    const markersDiffer = doMarkersDiffer(id, markers);
    return {
      metadataTag,
      markers,
      state: {
        id,
        sequence,
        version,
        transaction,
        hasKnownTransaction,
        markersDiffer,
        positions: this.#positions,
        notes,
      },
    };
  }
}

/**
 * Whether the database still has `seen`, a transaction that this node observed earlier. If not, it has lost commits.
 * Each transaction has a number (`version`) and a unique name (`transaction`). Say the node saw version 7, named "a".
 * Commits were lost if the database's latest transaction (`found`) is version 6, or if its version 7 is now named "b".
 * `nameAtSeenVersion` is the database's name for version 7, or null if it has no such row. Old rows are deleted, so
 * null alone is no sign of a loss. Versions under different store ids (`id`) are not compared.
 */
export function includesTransaction(
  seen: TransactionRef,
  found: TransactionRef,
  nameAtSeenVersion: string | null,
): boolean {
  if (seen.id !== found.id) return true;
  return seen.version <= found.version && (nameAtSeenVersion === null || nameAtSeenVersion === seen.transaction);
}

export function encodeMetadataEntries(notes: ReadonlyMap<string, string>): string {
  return JSON.stringify([...notes]);
}

/**
 * The stored form of a replication position: how far this store has received the writes of the store `origin`.
 * The stream from `origin` resumes after the sequence `cursor`. All its writes up to `applied` have been merged here.
 * `isFilled` means that the bootstrap from `origin` is complete.
 */
type PositionEntry = [origin: StoreId, cursor: Sequence, applied: Sequence, isFilled: boolean];

export function encodePositions(positions: ReadonlyMap<StoreId, StreamPosition>): string {
  const entries = [...positions].map(
    ([origin, { cursor, applied, isFilled }]): PositionEntry => [origin, cursor, applied, isFilled],
  );
  return JSON.stringify(entries);
}

function parsePositions(text: string): ReadonlyMap<StoreId, StreamPosition> {
  const entries = JSON.parse(text) as PositionEntry[];
  return new Map(entries.map(([origin, cursor, applied, isFilled]) => [origin, { cursor, applied, isFilled }]));
}
