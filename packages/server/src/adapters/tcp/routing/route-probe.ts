import { randomBytes } from 'node:crypto';
import type { PeerConnection } from '../peer-connection.ts';

/**
 * The echo payload: larger than the largest packet, but smaller than what TCP sends before its first
 * acknowledgement. It is incompressible.
 */
const ECHO_PAYLOAD = randomBytes(10 * 1024);
/**
 * An echo is late if it is still missing at the second tick. At the third tick the probe reconnects,
 * because TCP's retransmission interval keeps growing.
 */
const ECHO_TICKS = { late: 2, lost: 3 };

/**
 * Tests one route to a peer (direct, or through a relaying node) on a dedicated connection. Once per tick, which is
 * half a second, it sends an *echo*: a large payload that the peer sends back.
 */
export class RouteProbe {
  readonly #connect: (onEnd: (connection?: PeerConnection) => void) => void;
  #connection: PeerConnection | undefined;
  #isConnecting = false;
  #isStopped = false;
  #hasDelivered = false;
  #expectedEchoes = 0;
  #waitedTicks = 0;
  /** How many consecutive ticks all echoes have arrived in time, counted from the first echo. */
  goodTicks = 0;
  /** How many of the probe's connections have failed or could not be established. */
  failures = 0;

  constructor(connect: (onEnd: (connection?: PeerConnection) => void) => void) {
    this.#connect = connect;
  }

  /** Whether an echo was missing at the last tick. */
  get isAwaitingEcho(): boolean {
    return this.#waitedTicks > 0;
  }

  /** Whether the route is currently failing to deliver. False until the first result. */
  get isFailing(): boolean {
    return this.goodTicks === 0 && (this.#hasDelivered || this.failures > 0);
  }

  tick(): void {
    const connection = this.#connection;
    if (connection?.isClosed) this.#fail();
    else if (connection?.echoesReturned === this.#expectedEchoes) {
      // An echo that was slow, but not late, also counts the tick that was spent waiting for it.
      this.goodTicks += this.goodTicks === 0 ? 1 : 1 + this.#waitedTicks;
      this.#hasDelivered = true;
      this.#requestEcho(connection);
    } else if (connection) {
      if (++this.#waitedTicks >= ECHO_TICKS.late) this.goodTicks = 0;
      if (this.#waitedTicks >= ECHO_TICKS.lost) this.#fail();
    }
    if (!this.#connection && !this.#isConnecting) this.#openConnection();
  }

  stop(): void {
    this.#isStopped = true;
    this.#connection?.close('the test of this route to the peer has ended');
  }

  #openConnection(): void {
    this.#isConnecting = true;
    this.#connect((connection) => {
      this.#isConnecting = false;
      this.#connection = connection;
      if (this.#isStopped) this.stop();
      else if (connection) this.#requestEcho(connection);
      else this.#fail();
    });
  }

  #requestEcho(connection: PeerConnection): void {
    this.#expectedEchoes = connection.echoesReturned + 1;
    this.#waitedTicks = 0;
    connection.askForEcho(ECHO_PAYLOAD);
  }

  #fail(): void {
    this.#connection?.close('the test of this route to the peer has failed');
    this.#connection = undefined;
    this.goodTicks = 0;
    this.failures += 1;
  }
}
