import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';

/**
 * The internal content type of a *packed*, that is compressed, value. No client can send it. A large value is packed once, at the
 * node where its request arrives, and keeps these bytes on disks, between nodes and in backups. No replica may pack it again,
 * because versions of zstd give different bytes, and replicas compare bytes.
 *
 * The body has a checksum of the rest, the value's real content type, its uncompressed size, and one zstd frame. The checksum
 * reveals damage without unpacking, so a record with a damaged value is refused like any other that cannot be decoded.
 */
export const PACKED = '\x01packed';

export interface TypedBytes {
  readonly body: Uint8Array;
  readonly contentType: string;
}

/** A frame of zstd, and the size of what it contains. */
export interface Frame {
  readonly frame: Uint8Array;
  readonly plainBytes: number;
}

export interface Packed extends Frame {
  readonly contentType: string;
}

export type Unpack = (frame: Frame) => Uint8Array;

/** Synchronous compression and decompression, for an edit that must read and rewrite a value in one step. */
export interface Packing {
  /** Compresses a value, or returns it unchanged if that is not worthwhile. */
  readonly pack: (value: TypedBytes) => TypedBytes;
  readonly unpack: Unpack;
}

type MaybeValue = { readonly body: Uint8Array | null; readonly contentType: string };

const CHECKSUM_BYTES = 4;
const writer = new ByteWriter();

export function packedValue({ contentType, plainBytes, frame }: Packed): TypedBytes {
  writer.raw(new Uint8Array(CHECKSUM_BYTES));
  writer.shortText(contentType);
  writer.varint(plainBytes);
  writer.raw(frame);
  const body = writer.take();
  const view = viewOf(body);
  view.setUint32(0, checksumOf(view));
  return { body, contentType: PACKED };
}

/** Parses the body of a packed value, without decompressing it. The frame is a view on the body. `undefined` if it is not packed. */
export function packedIn({ body, contentType }: MaybeValue): Packed | undefined {
  if (contentType !== PACKED || !body) return undefined;
  const reader = new ByteReader(body);
  reader.rewind(CHECKSUM_BYTES);
  return { contentType: reader.shortText(), plainBytes: reader.varint(), frame: body.subarray(reader.at) };
}

/** The value as its writer sent it: decompressed and with its real content type if it was packed, and otherwise unchanged. */
export function unpacked<Value extends MaybeValue>(value: Value, unpack: Unpack): Value {
  const packed = packedIn(value);
  return packed ? { ...value, body: unpack(packed), contentType: packed.contentType } : value;
}

/** The content type with which a value was written, also if it is packed. */
export function typeOfValue(value: MaybeValue): string {
  return packedIn(value)?.contentType ?? value.contentType;
}

/** The uncompressed size of a value. Limits count this size, because it is what readers get. */
export function plainBytesOf(value: MaybeValue): number {
  return packedIn(value)?.plainBytes ?? value.body?.length ?? 0;
}

/** @throws MalformedBytes if the value is packed, and damaged */
export function checkPacked({ body, contentType }: MaybeValue): void {
  if (contentType !== PACKED) return;
  const view = body && body.length > CHECKSUM_BYTES ? viewOf(body) : undefined;
  if (!view || view.getUint32(0) !== checksumOf(view)) throw new MalformedBytes('a packed value is damaged');
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}

/**
 * The checksum of all bytes after the checksum field. Each mixing step is a bijection, so damage that is confined to one aligned word of
 * four bytes always changes the checksum.
 */
function checksumOf(view: DataView): number {
  const end = view.byteLength;
  let sum = end;
  let at = CHECKSUM_BYTES;
  for (; at + 4 <= end; at += 4) sum = mixed(sum ^ view.getInt32(at, true));
  for (; at < end; at++) sum = mixed(sum ^ view.getUint8(at));
  return sum >>> 0;
}

function mixed(word: number): number {
  const product = Math.imul(word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
