// Encodes and decodes *segments*, the files of a backup. A segment holds rows of one store, and may end with a
// *summary* of what the store had received and garbage-collected.

import { ByteReader, ByteWriter, MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey } from '@meridian/core/base/ids';
import { isRegisterBytes, wasInTransaction } from '@meridian/core/consensus/codec/register-codec';
import { BACKUP_FORMAT, FIRST_BACKUP_FORMAT } from '@meridian/core/protocol/backup-names';
import { decodeSummary, encodeSummary, type StoreSummary, SUMMARY_KEY } from './segment-summary.ts';

export interface BackupRow {
  readonly key: RecordKey;
  readonly record: Uint8Array;
}

const encoder = new TextEncoder();
/** A reusable buffer for encoding keys. It is more than twice as large as the longest key that a store accepts. */
const keyBytes = new Uint8Array(4_096);
const decoder = new TextDecoder('utf-8', { fatal: true });

/** Encodes rows into one segment (one file of a backup): a format byte, followed by the key and the record of each row. */
export class SegmentWriter {
  readonly #writer: ByteWriter;
  #bytes = 0;
  #rows = 0;

  /**
   * `expectedBytes` preallocates the buffer. Growing it would leave megabytes of garbage, and each full garbage collection delays requests.
   */
  constructor(expectedBytes?: number) {
    this.#writer = new ByteWriter(expectedBytes);
    this.#writer.uint8(BACKUP_FORMAT);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get rows(): number {
    return this.#rows;
  }

  add({ key, record }: BackupRow): void {
    const name = keyBytes.subarray(0, encoder.encodeInto(key, keyBytes).written);
    this.#writer.blob(name);
    this.#writer.blob(record);
    this.#bytes += name.length + record.length;
    this.#rows += 1;
  }

  /** The summary does not count as a row. */
  addSummary(summary: StoreSummary): void {
    this.#writer.blob(encoder.encode(SUMMARY_KEY));
    this.#writer.blob(encodeSummary(summary));
  }

  finish(): Uint8Array {
    return this.#writer.view();
  }
}

/** The rows of a segment, in the order in which they were written. @throws MalformedBytes, UnknownSegmentFormat */
export function* decodeSegmentRows(
  bytes: Uint8Array,
  onSummary?: (summary: StoreSummary) => void,
): Generator<BackupRow> {
  const reader = new ByteReader(bytes);
  const format = reader.uint8();
  if (format < FIRST_BACKUP_FORMAT || format > BACKUP_FORMAT) throw new UnknownSegmentFormat(format);
  while (!reader.isAtEnd) {
    const key = decodeKey(reader.blob()) as RecordKey;
    const record = reader.blob();
    if (key === SUMMARY_KEY) onSummary?.(decodeSummary(record));
    else yield { key, record };
  }
}

function decodeKey(bytes: Uint8Array): string {
  try {
    return decoder.decode(bytes);
  } catch {
    throw new MalformedBytes('a key in a backup file is not UTF-8');
  }
}

export class UnknownSegmentFormat extends Error {
  override readonly name = 'UnknownSegmentFormat';

  constructor(format: number) {
    super(
      `the backup has format ${format}, which this version of Meridian does not know; use the version that wrote the backup, or a newer one`,
    );
  }
}

/** Whether this is the row of a key that has been in a transaction. `false` for a corrupt row. */
export function wasRowInTransaction(record: Uint8Array): boolean {
  try {
    return isRegisterBytes(record) && wasInTransaction(record);
  } catch (error) {
    if (error instanceof MalformedBytes) return false;
    throw error;
  }
}
