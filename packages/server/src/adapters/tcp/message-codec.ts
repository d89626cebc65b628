// Encodes and decodes the messages between nodes with msgpack.

import { MalformedBytes } from '@meridian/core/base/bytes';
import { checkWireMessage, type WireMessage } from '@meridian/core/protocol/wire';
import { Packr, RESERVE_START_SPACE, RESET_BUFFER_MODE, Unpackr } from 'msgpackr';
import type { MessageCodec } from '../../ports/transport.ts';
import { isPlainMessage } from './message-scan.ts';
import { messageBytesAtMost } from './message-size.ts';

/** Each frame begins with its length in four bytes, big-endian. */
export const FRAME_HEADER_BYTES = 4;
/** Small messages are packed into a scratch buffer of this size. Each overwrites the previous message, and is copied out immediately. */
const SCRATCH_BYTES = 64 * 1024;
/** msgpackr needs this much free space after a message, or it allocates a larger buffer. */
const SLACK_BYTES = 4 * 1024;

const packr = new Packr({ useRecords: false });
const viewUnpacker = new Unpackr({ useRecords: false });
const copyUnpacker = new Unpackr({ useRecords: false, copyBuffers: true });
/** The byte range that `unpackMessage` decodes. It is reused, to save an allocation per message. */
const span = { start: 0, end: 0 };

const scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
packr.useBuffer(scratch);

/** `packSmall` takes messages of at most this size. */
export const SMALL_BYTES_MAX = 16 * 1024;

/** Returns the message's bytes without a header. Copy them: the next call into this module overwrites them. */
export function packSmall(message: WireMessage): Uint8Array {
  return packr.pack(message, RESET_BUFFER_MODE);
}

/**
 * Returns a whole frame in a buffer of its own, copying the message once. `bytesAtMost` is an upper bound on its size.
 */
export function packLarge(message: WireMessage, bytesAtMost: number): Uint8Array {
  packr.useBuffer(Buffer.allocUnsafeSlow(bytesAtMost + FRAME_HEADER_BYTES + SLACK_BYTES));
  try {
    // msgpackr takes the number of bytes to leave free at the start in the low bits of this flag.
    const frame = packr.pack(message, RESERVE_START_SPACE | FRAME_HEADER_BYTES) as Buffer;
    frame.writeUInt32BE(frame.length - FRAME_HEADER_BYTES, 0);
    return frame;
  } finally {
    packr.useBuffer(scratch);
  }
}

/**
 * Decodes one message. `isOwned` means that `bytes` holds only this message, whose byte arrays are then views on
 * `bytes`. Otherwise they are copies, because a view would keep a whole chunk with other frames in memory.
 * @throws MalformedBytes if the bytes are not a message. The error contains none of the bytes.
 */
export function unpackMessage(bytes: Uint8Array, from: number, to: number, isOwned: boolean): WireMessage {
  if (!isPlainMessage(bytes, from, to)) throw new MalformedBytes('a frame is not a MessagePack array of plain values');
  let value: unknown;
  try {
    span.start = from;
    span.end = to;
    value = (isOwned ? viewUnpacker : copyUnpacker).unpack(bytes, span);
  } catch {
    throw new MalformedBytes('a frame is not valid MessagePack');
  }
  return checkWireMessage(value);
}

/** Converts single messages, without a frame header. The bytes hold only one message, so `isOwned` is `true`. */
export const messageCodec: MessageCodec = {
  pack: (message) => packLarge(message, messageBytesAtMost(message)).subarray(FRAME_HEADER_BYTES),
  unpack: (bytes) => unpackMessage(bytes, 0, bytes.length, true),
};
