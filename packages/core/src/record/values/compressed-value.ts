import { ByteReader, ByteWriter, dataViewOf, MalformedBytes } from '../../base/bytes.ts';

/**
 * The internal content type of a compressed value. No client can send it. A large value is compressed once, at the node
 * where its request arrives, and keeps these bytes on disks, between nodes and in backups. No replica may compress it
 * again, because different zstd versions produce different bytes, and replicas compare bytes.
 * The body has a checksum of the rest, the value's real content type, its uncompressed size, and one
 * zstd frame. The checksum detects corruption without decompressing, so a record with a corrupt value
 * is rejected like any other record that cannot be decoded.
 */
export const COMPRESSED = '\x01packed';

export interface TypedBytes {
  readonly body: Uint8Array;
  readonly contentType: string;
}

/** A zstd frame, and the uncompressed size of its content. */
export interface Frame {
  readonly frame: Uint8Array;
  readonly plainBytes: number;
}

export interface Compressed extends Frame {
  readonly contentType: string;
}

export type Decompress = (frame: Frame) => Uint8Array;

/** Synchronous compression and decompression, for an edit that must read and rewrite a value in one step. */
export interface Compression {
  /** Compresses a value, or returns it unchanged if that is not worthwhile. */
  readonly compress: (value: TypedBytes) => TypedBytes;
  readonly decompress: Decompress;
}

type MaybeValue = { readonly body: Uint8Array | null; readonly contentType: string };

const CHECKSUM_BYTES = 4;
const writer = new ByteWriter();

export function encodeCompressedValue({ contentType, plainBytes, frame }: Compressed): TypedBytes {
  writer.raw(new Uint8Array(CHECKSUM_BYTES));
  writer.shortText(contentType);
  writer.varint(plainBytes);
  writer.raw(frame);
  const body = writer.take();
  const view = dataViewOf(body);
  view.setUint32(0, checksumOf(view));
  return { body, contentType: COMPRESSED };
}

/** Parses the body of a compressed value, without decompressing it. The frame is a view on the body. `undefined` if it is not compressed. */
export function parseCompressedValue({ body, contentType }: MaybeValue): Compressed | undefined {
  if (contentType !== COMPRESSED || !body) return undefined;
  const reader = new ByteReader(body);
  reader.rewind(CHECKSUM_BYTES);
  return { contentType: reader.shortText(), plainBytes: reader.varint(), frame: body.subarray(reader.offset) };
}

/** The value as its writer sent it: decompressed and with its real content type if it was compressed, and otherwise unchanged. */
export function decompressed<Value extends MaybeValue>(value: Value, decompress: Decompress): Value {
  const compressed = parseCompressedValue(value);
  return compressed ? { ...value, body: decompress(compressed), contentType: compressed.contentType } : value;
}

/** The content type with which a value was written, even if it is stored compressed. */
export function originalContentType(value: MaybeValue): string {
  return parseCompressedValue(value)?.contentType ?? value.contentType;
}

/** The uncompressed size of a value. Limits count this size, because it is what readers get. */
export function uncompressedSizeOf(value: MaybeValue): number {
  return parseCompressedValue(value)?.plainBytes ?? value.body?.length ?? 0;
}

/** @throws MalformedBytes if the value is compressed and corrupt */
export function checkCompressed({ body, contentType }: MaybeValue): void {
  if (contentType !== COMPRESSED) return;
  const view = body && body.length > CHECKSUM_BYTES ? dataViewOf(body) : undefined;
  if (!view || view.getUint32(0) !== checksumOf(view)) throw new MalformedBytes('a compressed value is corrupt');
}

/**
 * The checksum of all bytes after the checksum field. Each mixing step is a bijection, so corruption
 * that is confined to one aligned four-byte word always changes the checksum.
 */
function checksumOf(view: DataView): number {
  const end = view.byteLength;
  let sum = end;
  let at = CHECKSUM_BYTES;
  for (; at + 4 <= end; at += 4) sum = mixBits(sum ^ view.getInt32(at, true));
  for (; at < end; at++) sum = mixBits(sum ^ view.getUint8(at));
  return sum >>> 0;
}

function mixBits(word: number): number {
  const product = Math.imul(word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
