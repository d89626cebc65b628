import type { Message } from '@meridian/core/protocol/messages';
import { decoded } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { BulkSender } from './bulk-sender.ts';
import { FLOW, type Flow } from './traffic.ts';

const KIB = 1024;

/** A sender to another region. Its first window has 64 KiB, and each message that it splits has 100. */
function lane(clock: Clock = manualClock(), bytesPerMsMax = Number.POSITIVE_INFINITY) {
  const sent = { bytes: 0, messages: [] as Message[] };
  const sender = new BulkSender({
    clock,
    isInOtherRegion: true,
    bytesPerMsMax,
    codec: stub({ pack: () => new Uint8Array(100 * KIB) }),
    onStreamQueueShrunk: () => {},
    send: (message, _lane, _traffic, bytes = 0) => {
      sent.bytes += bytes;
      sent.messages.push(decoded(message));
    },
  });
  const add = (kib: number, flow: Flow = FLOW.requests) =>
    sender.add(encodeMessage({ kind: 'cancel', id: 1 }), kib * KIB, flow, 'requests');
  return {
    sender,
    sent,
    add,
    confirm: (kib: number) => sender.onMarkSeen({ kind: 'markSeen', sentBytes: kib * KIB, sentAtMs: 0 }),
  };
}

describe('the bulk lane', () => {
  it('sends one window, and believes no confirmation of more than it has sent', () => {
    const { sender, sent, add, confirm } = lane();
    add(100);
    sender.onTick();
    confirm(65);
    expect([sent.bytes, sender.stuckTicks]).toEqual([64 * KIB, 1]);
    confirm(64);
    expect([sent.bytes, sender.stuckTicks, sender.isSending(FLOW.requests)]).toEqual([100 * KIB, 0, true]);
    confirm(100);
    expect(sender.isSending(FLOW.requests)).toBe(false);
  });

  it.each([
    ['calls', true, FLOW.requests],
    ['the stream', false, FLOW.stream],
  ])('lets a short message of %s pass a long one, and exceed a full queue: %s', (_name, passes, flow) => {
    const { add, confirm } = lane();
    add(100, flow);
    const short = add(1, flow);
    confirm(16);
    add(64 * KIB, flow);
    expect([short?.hasBegun, add(1, flow) !== undefined, add(100, flow)]).toEqual([passes, passes, undefined]);
  });

  it('takes back only what is not sent whole, and tells the peer', () => {
    const { sender, sent, add } = lane();
    const [short, long] = [add(1, FLOW.stream), add(100, FLOW.stream)];
    expect([short?.cancel(), long?.cancel(), sender.queuedBytes()]).toEqual([false, true, 0]);
    expect(sent.messages.at(-1)).toEqual({
      kind: 'fragment',
      flow: FLOW.stream,
      number: 2,
      length: 0,
      from: 0,
      part: new Uint8Array(),
    });
  });

  it('keeps to the cap of the operator, and drops the rest when it stops', () =>
    onStore(async ({ clock, time }) => {
      const { sender, sent, add } = lane(clock, 10);
      const transfer = add(100);
      await time.sleep(3_000);
      sender.stop();
      await time.sleep(3_000);
      expect([sent.bytes, sender.queuedBytes(), transfer?.isPending]).toEqual([30 * KIB, 0, false]);
    }));
});
