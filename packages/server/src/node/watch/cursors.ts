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
 * Nodes store no watcher's progress, so a client resumes a watch by sending back a cursor: `<signed checkpoint>.<tag>`.
 * - The *checkpoint* holds the watcher's read positions in the stores. It is signed (*sealed*), because a corrupt
 *   position could skip changes. Many watchers share one checkpoint, so it is encoded and signed only once.
 * - The *tag* is a hash of the watched namespace and key or prefix. It detects the cursor of another watch.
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
 * Serializes a checkpoint in three sections. `Checkpoint` and `SourceOffset` describe the single fields.
 * 1. The *basis*: the namespace and the layout under which the checkpoint was made. A node compares it with its own, to
 *    decide whether the positions are still valid.
 * 2. For each store that holds the namespace (`ids`), up to two positions. The *watermark* says where the watcher could
 *    start if it had to switch to this store. The *offset*, only for a store that the watcher reads, says how far it
 *    has got in the store's writes, in its expiries, and in the initial scan of its keys.
 * 3. Optionally, the latest time at which part of a delivered key, such as one sibling, expires.
 * In the first two sections, an optional number is written plus one, so that 0 means absent.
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
