import type { Hashes } from '../../../ports/hash.ts';

/** An 8-byte hash of a record's bytes. Stores compare these hashes to find differing records without sending the records. */
export function fingerprintOf(record: Uint8Array, hashes: Hashes): Uint8Array {
  const view = new DataView(new ArrayBuffer(8));
  view.setBigUint64(0, hashes.bytes(record));
  return new Uint8Array(view.buffer);
}
