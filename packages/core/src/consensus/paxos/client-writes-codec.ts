// A client that gets no response retries its write, so a register can receive the first attempt and the retry in either
// order. To apply the write only once, the register stores the results of recent writes. This file encodes that list,
// `RegisterValue.clientWrites`. `client-writes.ts` maintains it, by the rules in docs/internals/retries.md.
// The list is separate from the idempotency keys, because a rejection has no version of its own, and so that acceptors
// can skip it without decoding.
//
// A client sends its writes in *lanes*, one write per lane at a time, so the list needs only each lane's last write.
// A write may have a *ticket*, which says when its first attempt was sent, by the cluster clock. A client learns that
// clock from responses, so its very first write has no ticket. Only writes with a ticket are retried.

import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { StoreId } from '../../base/ids.ts';
import type { Verdict, VerdictKind } from './verdict.ts';

export interface StoredWrite {
  /** A hash of the principal, the client and its lane. */
  readonly lane: number;
  /** The write's number within its lane. Two writes of a lane are duplicates if `sequence` and `nonce` both match. */
  readonly sequence: number;
  /** Tells apart client processes that were started from one memory snapshot, and so share their lanes. */
  readonly nonce: number;
  /** The time in the write's ticket. For a write without a ticket, its arrival time. */
  readonly sentAtMs: number;
  /**
   * The `sentAtMs` of the lane's last write whose retry got here before its first attempt had left a result, or 0.
   * That first attempt may still be in flight, and must not be applied when it arrives.
   */
  readonly retriedAtMs: number;
  readonly hasTicket: boolean;
  /** What a duplicate is told, so a success has the kind `repeated`. The session token (`seen`) is not stored. */
  readonly result: Omit<Verdict, 'seen'>;
}

/**
 * Writes are dropped from the list for age or lack of room, and their duplicates can then no longer be recognized. Two
 * times summarize the dropped writes, so that an attempt that might duplicate one of them is not applied.
 */
export interface StoredWrites {
  /** Oldest first. */
  writes: StoredWrite[];
  /** The highest `sentAtMs` of the dropped writes that had a ticket. Only a retry with a later ticket is applied. */
  droppedUpToMs: number;
  /** The highest `retriedAtMs` of the dropped writes. A first attempt whose ticket is not later is not applied. */
  droppedRetriesUpToMs: number;
}

const HAS_TICKET = 1;
const EXISTED = 2;
// Each of the following flags signals that an optional field is present: `retriedAtMs`, the `kind` of a result that is
// not a success, `expiresAtMs`, a `writer` (proposing store) that differs from the previous result's, and `counter`.
const RETRIED = 4;
const REJECTED = 8;
const EXPIRES = 16;
const OTHER_WRITER = 32;
const HAS_COUNTER = 64;

/**
 * The maximum total length of the stored results of increments (`counter`). Beyond it, the oldest are omitted, and a
 * client that retries such an increment reads the key instead.
 */
const COUNTERS_LENGTH_MAX = 32_768;
/** A `counter` is stored in chunks of this length, each a short string. A shorter chunk is the last one. */
const CHUNK_LENGTH = 255;

/**
 * Each `sentAtMs` is stored relative to the newest, which is rounded up to a multiple of this. Without the rounding,
 * each write would change the bytes of all results, and the delta sent to other regions would contain them all.
 */
const TIME_BASE_STEP_MS = 10_000;

const sharedWriter = new ByteWriter();

export function encodeClientWrites({ writes, droppedUpToMs, droppedRetriesUpToMs }: StoredWrites): Uint8Array {
  const bytes = sharedWriter;
  const exactMs = writes.reduce((newest, { sentAtMs }) => Math.max(newest, sentAtMs), droppedUpToMs);
  const newestMs = Math.ceil(exactMs / TIME_BASE_STEP_MS) * TIME_BASE_STEP_MS;
  for (const number of [newestMs, droppedUpToMs, droppedRetriesUpToMs, writes.length]) bytes.varint(number);
  let countersLength = writes.reduce((sum, { result }) => sum + (result.counter?.length ?? 0), 0);
  let lastWriter: StoreId | null = null;
  for (const { lane, sequence, nonce, sentAtMs, retriedAtMs, hasTicket, result } of writes) {
    const { kind, version, timeMs, expiresAtMs, existed, writer, counter = '' } = result;
    const flags =
      (hasTicket ? HAS_TICKET : 0) |
      (existed ? EXISTED : 0) |
      (retriedAtMs > 0 ? RETRIED : 0) |
      (kind === 'repeated' ? 0 : REJECTED) |
      (expiresAtMs === null ? 0 : EXPIRES) |
      (writer === lastWriter ? 0 : OTHER_WRITER) |
      (counter !== '' && countersLength <= COUNTERS_LENGTH_MAX ? HAS_COUNTER : 0);
    bytes.uint8(flags);
    bytes.varint(lane);
    bytes.varint(sequence);
    bytes.varint(nonce);
    bytes.varint(newestMs - sentAtMs);
    if (flags & RETRIED) bytes.varint(retriedAtMs);
    if (flags & REJECTED) bytes.shortText(kind);
    bytes.varint(version);
    bytes.varint(timeMs);
    if (expiresAtMs !== null) bytes.varint(expiresAtMs);
    if (flags & OTHER_WRITER) bytes.shortText(writer ?? '');
    if (flags & HAS_COUNTER)
      for (let at = 0; at <= counter.length; at += CHUNK_LENGTH) bytes.shortText(counter.slice(at, at + CHUNK_LENGTH));
    countersLength -= counter.length;
    lastWriter = writer;
  }
  // A view would keep the writer's whole buffer alive in the proposer's cache.
  return bytes.take().slice();
}

/** @throws MalformedBytes */
export function decodeClientWrites(encoded: Uint8Array): StoredWrites {
  const bytes = new ByteReader(encoded);
  const [newestMs, droppedUpToMs, droppedRetriesUpToMs] = [bytes.varint(), bytes.varint(), bytes.varint()];
  const writes = new Array<StoredWrite>(bytes.count());
  for (let at = 0; at < writes.length; at++) {
    const flags = bytes.uint8();
    writes[at] = {
      lane: bytes.varint(),
      sequence: bytes.varint(),
      nonce: bytes.varint(),
      sentAtMs: newestMs - bytes.varint(),
      retriedAtMs: flags & RETRIED ? bytes.varint() : 0,
      hasTicket: (flags & HAS_TICKET) !== 0,
      result: {
        kind: flags & REJECTED ? (bytes.shortText() as VerdictKind) : 'repeated',
        version: bytes.varint(),
        timeMs: bytes.varint(),
        expiresAtMs: flags & EXPIRES ? bytes.varint() : null,
        existed: (flags & EXISTED) !== 0,
        writer: flags & OTHER_WRITER ? (bytes.shortText() as StoreId) : (writes[at - 1]?.result.writer ?? null),
        counter: flags & HAS_COUNTER ? readCounter(bytes) : undefined,
      },
    };
  }
  return { writes, droppedUpToMs, droppedRetriesUpToMs };
}

function readCounter(bytes: ByteReader): string {
  const piece = bytes.shortText();
  return piece.length < CHUNK_LENGTH ? piece : piece + readCounter(bytes);
}

/**
 * The highest `sentAtMs`, including dropped writes, rounded up by at most `TIME_BASE_STEP_MS`.
 * @throws MalformedBytes
 */
export function newestSentAtMs(encoded: Uint8Array): number {
  return new ByteReader(encoded).varint();
}
