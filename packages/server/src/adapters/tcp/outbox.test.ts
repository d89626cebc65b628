import type { WireMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import { carrying, idOf } from '../../../../../test/conformance/transport.ts';
import { systemClock } from '../system/system-clock.ts';
import { BlockWriter, decodeBlock } from './blocks.ts';
import { FrameReader } from './frame-reader.ts';
import { unpackMessage } from './message-codec.ts';
import { messageBytesAtMost } from './message-size.ts';
import { emptyLinkMetrics } from './metrics.ts';
import { Outbox } from './outbox.ts';

/** A socket that takes data when the test says so. */
class SlowSink {
  readonly corked: Uint8Array[][] = [];
  #part: Uint8Array[] = [];
  #done: ((error?: Error | null) => void) | undefined;
  cork(): void {
    this.#part = [];
  }
  write(bytes: Uint8Array, done?: (error?: Error | null) => void): void {
    this.#part.push(bytes);
    this.#done = done;
  }
  uncork(): void {
    this.corked.push(this.#part);
  }
  take(): Uint8Array {
    const bytes = Buffer.concat(this.corked.at(-1) ?? []);
    this.#done?.();
    return bytes;
  }
}

const message = (id: number, length: number): WireMessage => carrying(id, new Uint8Array(length).fill(id));

function put(outbox: Outbox, sent: WireMessage): void {
  outbox.put(sent, messageBytesAtMost(sent));
}

/** Those in a block are in a list of their own. */
function idsIn(bytes: Uint8Array): unknown[] {
  const ids: unknown[] = [];
  const reader = new FrameReader(
    2 ** 27,
    (frame, from, to, isOwned) => ids.push(idOf(unpackMessage(frame, from, to, isOwned))) > 0,
  );
  reader.onBlock = (content, block) => ids.push(idsIn(decodeBlock(content, block))) > 0;
  reader.read(bytes);
  return ids;
}

describe('the outbox', () => {
  it('writes everything since the last flush together', () => {
    const sink = new SlowSink();
    const outbox = new Outbox(sink, () => {});
    for (let id = 0; id < 300; id++) put(outbox, message(id, 100));
    expect(sink.corked).toHaveLength(0);
    outbox.flush();
    expect(sink.corked).toHaveLength(1);
    expect(sink.corked[0]).toHaveLength(1);
    expect(idsIn(sink.take())).toEqual(Array.from({ length: 300 }, (_, id) => id));
    expect(outbox.queuedBytes).toBe(0);
  });

  it('keeps the order of large and small messages', () => {
    const sink = new SlowSink();
    const outbox = new Outbox(sink, () => {});
    const lengths = [5, 100_000, 5, 5, 70_000, 20_000, 5];
    lengths.forEach((length, id) => {
      put(outbox, message(id, length));
    });
    outbox.flush();
    expect(idsIn(sink.take())).toEqual([0, 1, 2, 3, 4, 5, 6]);
  });

  it('keeps new messages until the peer has taken the earlier ones', () => {
    const sink = new SlowSink();
    let progress = 0;
    const outbox = new Outbox(sink, () => progress++);
    put(outbox, message(0, 10));
    outbox.flush();
    for (let id = 1; id < 5; id++) put(outbox, message(id, 10));
    outbox.flush();
    expect(sink.corked).toHaveLength(1);
    expect(idsIn(sink.take())).toEqual([0]);
    expect(progress).toBe(1);
    expect(sink.corked).toHaveLength(2);
    expect(idsIn(sink.take())).toEqual([1, 2, 3, 4]);
    expect(outbox.queuedBytes).toBe(0);
  });

  it('never overwrites bytes that the socket still uses', () => {
    const sink = new SlowSink();
    const outbox = new Outbox(sink, () => {});
    const taken: Uint8Array[] = [];
    for (let id = 0; id < 3_000; id++) {
      put(outbox, message(id % 251, 100));
      outbox.flush();
      if (id % 7 === 6) taken.push(sink.take());
    }
    while (outbox.queuedBytes > 0) taken.push(sink.take());
    expect(idsIn(Buffer.concat(taken))).toEqual(Array.from({ length: 3_000 }, (_, id) => id % 251));
  });

  it('writes a large message in parts, so that progress is visible', () => {
    const sink = new SlowSink();
    let progress = 0;
    const outbox = new Outbox(sink, () => progress++);
    put(outbox, message(1, 5 * 1024 * 1024));
    put(outbox, message(2, 10));
    outbox.flush();
    const taken: Uint8Array[] = [];
    while (outbox.queuedBytes > 0) taken.push(sink.take());
    expect(progress).toBe(6);
    expect(idsIn(Buffer.concat(taken))).toEqual([1, 2]);
  });

  it('sends blocks only after the end of a frame that was begun without them', () => {
    const sink = new SlowSink();
    const outbox = new Outbox(sink, () => {});
    const taken: Uint8Array[] = [];
    put(outbox, message(1, 3 * 1024 * 1024));
    outbox.flush();
    outbox.blockWriter = new BlockWriter(systemClock, emptyLinkMetrics());
    while (outbox.queuedBytes > 0) taken.push(sink.take());
    put(outbox, message(2, 1_000));
    outbox.flush();
    taken.push(sink.take());
    expect(idsIn(Buffer.concat(taken))).toEqual([1, [2]]);
  });

  it('drops what waits on request', () => {
    const sink = new SlowSink();
    const outbox = new Outbox(sink, () => {});
    for (let id = 0; id < 10; id++) {
      put(outbox, message(id, 30_000));
      outbox.flush();
    }
    outbox.discard();
    expect(outbox.queuedBytes).toBe(0);
    sink.take();
    expect(sink.corked).toHaveLength(1);
    expect(outbox.queuedBytes).toBe(0);
  });
});
