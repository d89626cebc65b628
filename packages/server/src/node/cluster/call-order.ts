// A client sends several writes of one key in one request, and expects them to take effect in that order. A node that
// forwards them does not wait for each, which would cost a round trip per write. But messages can overtake each other.
// So each call names the one that it *follows*, and the receiver starts it only after that one.

import type { NodeName } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import type { CancelTimer, Clock } from '../../ports/clock.ts';

interface HeldCall {
  readonly request: Message<'request'>;
  readonly untilMs: number;
  readonly cancelTimer: CancelTimer;
}

/** Names the calls that must start in the order in which they are sent. `undefined` for a call that needs no order. */
export function seriesOf(to: NodeName, requestId: string, call: Call): string | undefined {
  const key = call.kind === 'change' ? call.key : call.kind === 'write' ? call.write.key : undefined;
  return key === undefined ? undefined : `${to} ${requestId} ${key}`;
}

/** The calls that have arrived before the calls that they follow. */
export class EarlyCalls {
  readonly #clock: Clock;
  /** By the sender and id of the awaited call. */
  readonly #held = new Map<string, HeldCall>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** If the awaited call is lost, this one is dropped at its timeout. */
  hold(from: NodeName, awaitedId: number, request: Message<'request'>, onDropped: () => void): void {
    this.#held.getOrInsertComputed(`${from} ${awaitedId}`, (name) => ({
      request,
      untilMs: this.#clock.monotonicMs() + request.timeoutMs,
      cancelTimer: this.#clock.timer(request.timeoutMs, () => {
        this.#held.delete(name);
        onDropped();
      }),
    }));
  }

  /** Returns the call that has waited for this one, with the time that it has left. */
  takeFollower(from: NodeName, id: number): Message<'request'> | undefined {
    const held = this.#held.size > 0 ? this.#held.get(`${from} ${id}`) : undefined;
    if (!held) return undefined;
    this.#held.delete(`${from} ${id}`);
    held.cancelTimer();
    return { ...held.request, timeoutMs: Math.max(0, held.untilMs - this.#clock.monotonicMs()) };
  }
}
