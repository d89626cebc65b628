import { ByteReader, ByteWriter } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId, Sequence, StoreId } from '@meridian/core/base/ids';
import { textOfUtf8, utf8BytesOf } from '@meridian/core/base/texts';
import type { Checkpoint } from '@meridian/core/replication/watch/checkpoint';
import type { SourceOffset } from '@meridian/core/replication/watch/offset';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import type { Hashes } from '../../ports/hash.ts';
import type { Seal } from '../../ports/seal.ts';

/**
 * The signing purpose. It includes the format version, so a cursor in another format fails verification, and its
 * watcher gets the full state again.
 */
const PURPOSE = 'watch 1';
const CURSOR = /^([\w-]+)\.([0-9a-z]{1,7})$/;
const writer = new ByteWriter();

/**
 * Encodes and verifies the cursors with which clients resume a watch. A cursor is `<signed checkpoint>.<tag>`. The
 * *checkpoint* holds the watcher's read positions in the stores, and the *tag* is a hash of the watched namespace and
 * key or prefix. Many watchers share one checkpoint, so it is encoded only once. The signature detects a corrupt
 * cursor, which could otherwise skip changes.
 */
export class Cursors {
  readonly #seal: Seal;
  readonly #hashes: Hashes;
  readonly #signedCheckpoints = new WeakMap<Checkpoint, string>();

  constructor(seal: Seal, hashes: Hashes) {
    this.#seal = seal;
    this.#hashes = hashes;
  }

  computeScopeTag(namespace: string, { text, isPrefix }: WatchScope): string {
    return BigInt.asUintN(32, this.#hashes.text(`${namespace}\0${isPrefix}\0${text}`)).toString(36);
  }

  encodeCursor(checkpoint: Checkpoint, tag: string): string {
    const text = this.#signedCheckpoints.get(checkpoint) ?? this.#seal.seal(PURPOSE, encodeCheckpoint(checkpoint));
    this.#signedCheckpoints.set(checkpoint, text);
    return `${text}.${tag}`;
  }

  /**
   * Returns `undefined` for a cursor that is corrupt, or signed with another secret.
   * @throws INVALID_CURSOR if the text is not a cursor, or is a cursor for other keys
   */
  decodeCursor(text: string, tag: string): Checkpoint | undefined {
    const [, signedCheckpoint, tagInCursor] = CURSOR.exec(text) ?? [];
    if (signedCheckpoint === undefined)
      throw invalidCursor('The watch cursor is not valid. Send the "id" of a watch event, or "now".');
    const bytes = this.#seal.open(PURPOSE, signedCheckpoint);
    if (bytes && tagInCursor !== tag)
      throw invalidCursor('This cursor belongs to a watch of another namespace, prefix or key.');
    return bytes && decodeCheckpoint(new ByteReader(bytes));
  }
}

function invalidCursor(detail: string): MeridianError {
  return new MeridianError('INVALID_CURSOR', `${detail} Omit the cursor to get the full state.`);
}

/**
 * Serializes a checkpoint. Optional numbers are written plus one, so that 0 means absent.
 * - `clusterFileFingerprint`, `epoch`, `assignmentHash`: a hash of the cluster file, the layout's version, and a hash
 *   of which store the watcher reads for each partition. They tell a node whether the offsets are still valid.
 * - `isLww`: whether the namespace uses last writer wins. `ids`: all stores that hold the namespace.
 * - `watermark`: for each store in `ids`, the sequence at which the watcher could resume if it switched to that store.
 * - `offsets`: for each store being read, how far the watcher has got. It has the writes up to `sequence`, the expiries
 *   before `timeMs`, and those at exactly `timeMs` up to the sequence `expiredUpTo`. Its initial key scan continues at
 *   `initialScanFrom`, unless that is `null`. `untracedRemovalTimeSum` is a checksum that changes when the store
 *   removes a value without leaving a tombstone. The watcher then needs the full state again.
 * - `lastPartialExpiryMs`: the latest time at which part of a delivered key, such as one sibling, expires.
 */
function encodeCheckpoint({
  namespace,
  isLww,
  clusterFileFingerprint,
  epoch,
  assignmentHash,
  ids,
  offsets,
  watermark,
  lastPartialExpiryMs,
}: Checkpoint): Uint8Array {
  writer.shortText(namespace);
  for (const number of [
    Number(isLww),
    clusterFileFingerprint,
    epoch,
    assignmentHash,
    (watermark?.epoch ?? -1) + 1,
    ids.length,
  ])
    writer.varint(number);
  for (const id of ids) {
    const offset = offsets.get(id);
    writer.shortText(id);
    writer.varint((watermark?.sequences.get(id) ?? -1) + 1);
    writer.varint((offset?.sequence ?? -1) + 1);
    if (!offset) continue;
    for (const number of [
      offset.timeMs,
      offset.expiredUpTo,
      (offset.untracedRemovalTimeSum ?? -1) + 1,
      Number(offset.initialScanFrom !== null),
    ])
      writer.varint(number);
    if (offset.initialScanFrom !== null) writer.blob(utf8BytesOf(offset.initialScanFrom));
  }
  // Release 0.4.0 stops reading before this field, so that release and this one accept each other's cursors.
  if (lastPartialExpiryMs !== undefined) writer.varint(Math.ceil(lastPartialExpiryMs));
  return writer.take();
}

function decodeCheckpoint(reader: ByteReader): Checkpoint {
  const readOptionalNumber = (): number | null => {
    const number = reader.varint();
    return number === 0 ? null : number - 1;
  };
  const namespace = reader.shortText() as NamespaceId;
  const basis = {
    namespace,
    isLww: reader.varint() === 1,
    clusterFileFingerprint: reader.varint(),
    epoch: reader.varint(),
    assignmentHash: reader.varint(),
  };
  const watermarkEpoch = readOptionalNumber();
  const [ids, sequences, offsets] = [[] as StoreId[], new Map<StoreId, Sequence>(), new Map<StoreId, SourceOffset>()];
  for (let storesLeft = reader.count(); storesLeft > 0; storesLeft--) {
    const id = reader.shortText() as StoreId;
    const [watermarkSequence, sequence] = [readOptionalNumber(), readOptionalNumber()] as [
      Sequence | null,
      Sequence | null,
    ];
    ids.push(id);
    if (watermarkSequence !== null) sequences.set(id, watermarkSequence);
    if (sequence === null) continue;
    const offset = {
      sequence,
      timeMs: reader.varint(),
      expiredUpTo: reader.varint() as Sequence,
      untracedRemovalTimeSum: readOptionalNumber(),
    };
    offsets.set(id, { ...offset, initialScanFrom: reader.varint() === 1 ? textOfUtf8(reader.blob()) : null });
  }
  const watermark = watermarkEpoch === null ? undefined : { sequences, epoch: watermarkEpoch };
  return { ...basis, ids, offsets, watermark, lastPartialExpiryMs: reader.isAtEnd ? undefined : reader.varint() };
}
