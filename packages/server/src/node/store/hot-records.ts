import type { VersionedRecord } from '@meridian/core/causality/record';
import type { RecordKey } from '@meridian/core/ids';
import { sameBytes } from '@meridian/core/wire/bytes';
import { decodeStored } from '@meridian/core/wire/stored-record';

/** Together they take at most some 80 MiB, and a third of that with values of 100 bytes. */
const RECORDS_MAX = 32_768;
const RECORD_BYTES_MAX = 1_024;
/** Only one miss in this many is kept, so that keys which are read once cost little. */
const MISSES_FOR_ONE = 8;

/** A record that is read often, and the signed tokens that a reader gets for it. They are made when they are first needed. */
export interface HotRecord {
  readonly bytes: Uint8Array;
  readonly record: VersionedRecord;
  context: string | undefined;
  /** For a reader that has no session yet. */
  session: string | undefined;
}

/**
 * Saves decoding and signing for keys that are read often. Nothing has to tell it of writes: each read still fetches the bytes of its
 * record, and an entry is used only if it was made from the same bytes.
 */
export class HotRecords {
  #records = new Map<RecordKey, HotRecord>();
  #misses = 0;

  /** Like `decodeStored`. @throws MalformedBytes */
  decode(key: RecordKey, bytes: Uint8Array): VersionedRecord | undefined {
    if (bytes.length > RECORD_BYTES_MAX) return decodeStored(bytes);
    const hot = this.#records.get(key);
    if (hot && sameBytes(hot.bytes, bytes)) return hot.record;
    if (++this.#misses % MISSES_FOR_ONE !== 0) return decodeStored(bytes);
    // The record gets bytes of its own, or it would keep a whole message in memory.
    const own = new Uint8Array(bytes);
    const record = decodeStored(own);
    if (!record) return undefined;
    if (this.#records.size === RECORDS_MAX) this.#records = new Map();
    this.#records.set(key, { bytes: own, record, context: undefined, session: undefined });
    return record;
  }

  /** The entry that has exactly this record of the key, if there is one. */
  of(key: RecordKey, record: VersionedRecord): HotRecord | undefined {
    const hot = this.#records.get(key);
    return hot?.record === record ? hot : undefined;
  }
}
