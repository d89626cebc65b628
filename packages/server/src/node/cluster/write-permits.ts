import type { Message, SentPermit } from '@meridian/core/protocol/messages';
import type { Clock } from '../../ports/clock.ts';
import type { WritePermit } from '../runtime/deadline.ts';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import type { Sleeps } from '../runtime/sleeps.ts';

// A forwarded write must not be applied after its sender has given up on it, because it could then overwrite later
// writes. So it carries a *permit*: its send time, and how long the sender will wait. The receiver applies the write
// only while the permit is valid (docs/internals/placement.md).
//
// The sender also gives up early if the receiver falls silent. It promises only to wait for `PEER_TIMEOUT_MS` (two
// seconds) after sending the write, and after each ping from the receiver. So the permit must be *renewed* by *pongs*,
// the sender's responses to those pings: if the receiver pings at 10 s and gets a pong, the permit is good until almost
// 12 s, unless the write times out first. Once the sender has abandoned a write, all its later pongs say so.

/** The receiver uses only this fraction of each period that the sender waits, to allow for clock drift. */
const USABLE_FRACTION = 0.99;
/** The peer's clock is estimated from the fastest of this many pings, so that a delayed ping does no harm. */
const PINGS_KEPT = 4;
/**
 * A suspension of the machine ends all permits if it lasts at least this long. Without a minimum, every small step of
 * the wall clock would look like a suspension, and cause writes to be rejected until the next pong.
 */
const SLEEP_MS_MIN = 500;

/**
 * Issues and checks the permits of one connection, in both directions.
 * All times in permits and renewals are on the receiver's monotonic clock, which the sender estimates from pings. A
 * delayed ping makes the estimate too low, which is safe: it only makes a write look older.
 */
export class WritePermits {
  readonly #clock: Clock;
  readonly #openedAtMs: number;
  readonly #sleeps: Sleeps;
  #isClosed = false;
  /** A lower bound on how far the peer's clock is ahead, for each of its last pings. */
  #samplesMs: readonly number[] = [];
  /** The best estimate of how far the peer's clock is ahead: the highest sample. */
  #aheadMs: number | undefined;
  /** This node has abandoned its calls to the peer up to this id. */
  #givenUpHere = 0;
  /** The peer has abandoned its calls to this node up to this id. */
  #givenUpThere = 0;
  /** When this node sent the last ping to which the peer has responded. */
  #renewedAtMs = 0;

  constructor(clock: Clock, sleeps: Sleeps) {
    this.#clock = clock;
    this.#sleeps = sleeps;
    this.#openedAtMs = clock.monotonicMs();
  }

  /** Returns the renewal for the pong: the ping's own timestamp, and the id of the latest abandoned call. */
  onPing({ monotonicMs: peerClockMs }: Pick<Message<'ping'>, 'monotonicMs'>): Message<'pong'>['permitRenewal'] {
    if (peerClockMs === undefined) return undefined;
    this.#samplesMs = [peerClockMs - this.#clock.monotonicMs(), ...this.#samplesMs].slice(0, PINGS_KEPT);
    this.#aheadMs = Math.max(...this.#samplesMs);
    return { pingedAtMs: peerClockMs, givenUpTo: this.#givenUpHere };
  }

  onPong({ permitRenewal }: Pick<Message<'pong'>, 'permitRenewal'>): void {
    if (!permitRenewal) return;
    this.#renewedAtMs = Math.max(this.#renewedAtMs, permitRenewal.pingedAtMs);
    this.#givenUpThere = Math.max(this.#givenUpThere, permitRenewal.givenUpTo);
  }

  /** Records that this node has abandoned the call with this id, and all earlier calls. */
  onCallAbandoned(id: number): void {
    this.#givenUpHere = Math.max(this.#givenUpHere, id);
  }

  close(): void {
    this.#isClosed = true;
  }

  /** The permit for a write that this node sends now. Its send time is `null` until a ping shows the peer's clock. */
  issue(validForMs: number): SentPermit {
    const sentAtMs = this.#aheadMs === undefined ? null : this.#clock.monotonicMs() + this.#aheadMs;
    return { sentAtMs: sentAtMs && Math.max(0, Math.floor(sentAtMs)), validMs: Math.max(0, Math.floor(validForMs)) };
  }

  /**
   * The permit of a write that has just arrived. A read-only transaction is sent without a permit. It gets one that
   * lasts for the request's timeout from now, and needs no renewal.
   */
  permitOfRequest({
    id,
    timeoutMs,
    permit: sent,
  }: Pick<Message<'request'>, 'id' | 'timeoutMs' | 'permit'>): WritePermit {
    const nowMs = this.#clock.monotonicMs();
    const sentAtMs = sent ? Math.min(nowMs, sent.sentAtMs ?? this.#openedAtMs) : nowMs;
    const endMs = sentAtMs + USABLE_FRACTION * (sent?.validMs ?? timeoutMs);
    const renewedAtMs = Math.max(this.#renewedAtMs, this.#openedAtMs);
    let isOver = false;
    return {
      end: () => {
        isOver = true;
      },
      leftMs: () => {
        const renewedUntilMs = sent ? Math.max(sentAtMs, this.#renewedAtMs) + USABLE_FRACTION * PEER_TIMEOUT_MS : endMs;
        const atMs = this.#clock.monotonicMs();
        const leftMs = Math.min(endMs, renewedUntilMs) - atMs;
        // The monotonic clock stops while this machine is suspended, so a suspension hides the write's true age. Any
        // suspension counts that came after `renewedAtMs`, the latest renewal at the time of the write's arrival.
        if (sent && this.#sleeps.sleptSinceMs(renewedAtMs, atMs) >= SLEEP_MS_MIN) isOver = true;
        isOver ||= leftMs <= 0 || this.#isClosed || id <= this.#givenUpThere;
        return isOver ? 0 : leftMs;
      },
    };
  }
}
