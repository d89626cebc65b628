import type { NodeName } from '@meridian/core/base/ids';
import { Dialer } from '@meridian/server/adapters/tcp/dialer';
import { TCP_LIMITS } from '@meridian/server/adapters/tcp/limits';
import type { PeerConnection } from '@meridian/server/adapters/tcp/peer-connection';
import type { PeerLink } from '@meridian/server/adapters/tcp/peer-link';
import { RouteFailover } from '@meridian/server/adapters/tcp/routing/route-failover';
import { PING_MS } from '@meridian/server/node/runtime/limits';
import { ProcessClock, type VirtualTime } from '../ports/virtual-time.ts';

const RELAY = 'relay' as NodeName;

/** A way to the peer. While it is down, it holds all data as TCP does, or else resets its connections. */
export class Way {
  readonly #time: VirtualTime;
  readonly #rttMs: number;
  readonly #resets: boolean;
  #held: (() => void)[] | undefined;

  constructor(time: VirtualTime, rttMs: number, resets: boolean) {
    this.#time = time;
    this.#rttMs = rttMs;
    this.#resets = resets;
  }

  async failFor(ms: number): Promise<void> {
    const held: (() => void)[] = [];
    this.#held = held;
    await this.#time.sleep(ms);
    this.#held = undefined;
    for (const resend of held) resend();
  }

  roundTrips(count: number, onAnswer: () => void, onReset: () => void): void {
    this.#time.at(count * this.#rttMs, () => {
      if (!this.#held) onAnswer();
      else if (this.#resets) onReset();
      else this.#held.push(() => this.roundTrips(count, onAnswer, onReset));
    });
  }
}

/** What the choice of a way sees of a `PeerConnection`. */
class Connection {
  echoes = 0;
  isClosed = false;
  heardAtMs: number;
  readonly isAwaitingData = true;
  readonly #time: VirtualTime;
  readonly #way: Way;

  constructor(time: VirtualTime, way: Way) {
    this.#time = time;
    this.#way = way;
    this.heardAtMs = time.nowMs;
  }

  get pongs(): number {
    return this.echoes;
  }

  askForEcho(): void {
    const onAnswer = (): void => {
      this.echoes += 1;
      this.heardAtMs = this.#time.nowMs;
    };
    this.#way.roundTrips(1, onAnswer, () => this.close());
  }

  close(): void {
    this.isClosed = true;
  }
}

/** Runs the transport's own choice of a way, on simulated connections to one peer. */
export class DialingNode {
  link: { readonly main: Connection; readonly via: NodeName | undefined; bulk?: Connection | undefined } | undefined;
  /** One line for each main connection. */
  readonly story: string[] = [];
  readonly #time: VirtualTime;
  readonly #ways: { readonly direct: Way; readonly relayed: Way };
  readonly #dialer = new Dialer('peer' as NodeName, [], false);

  constructor(time: VirtualTime, direct: Way, relayed: Way) {
    this.#time = time;
    this.#ways = { direct, relayed };
    new RouteFailover({
      clock: new ProcessClock(time, 0),
      limits: TCP_LIMITS,
      dialers: () => [this.#dialer],
      linkTo: () => this.link as PeerLink | undefined,
      relaysTo: () => [RELAY],
      connect: (_dialer, via, isNeeded, onEnd) => void this.#connectMain(via, isNeeded).then(onEnd),
      connectProbe: (_node, via, onEnd) =>
        void this.#connect(via).then((connection) => onEnd(connection as PeerConnection | undefined)),
    }).start();
    this.#ping();
  }

  #ping(): void {
    this.#time.at(PING_MS, () => this.#ping());
    if (this.link?.main.isClosed) this.link = undefined;
    if (this.link) this.link.main.askForEcho();
    else if (!this.#dialer.isMoving) void this.#connectMain(undefined, () => !this.link);
  }

  #connect(via: NodeName | undefined): Promise<Connection | undefined> {
    const way = via ? this.#ways.relayed : this.#ways.direct;
    return new Promise((resolve) => {
      const fail = (): void => resolve(undefined);
      this.#time.at(TCP_LIMITS.handshakeMs, fail);
      // A detour begins with a handshake with the relay.
      way.roundTrips(via ? 4 : 3, () => resolve(new Connection(this.#time, way)), fail);
    });
  }

  async #connectMain(via: NodeName | undefined, isNeeded: () => boolean): Promise<void> {
    const main = await this.#connect(via);
    if (!main || !isNeeded()) return;
    const link: DialingNode['link'] = { main, via };
    this.link = link;
    this.story.push(`${Math.round(this.#time.nowMs)} connected ${via ? 'through the relay' : 'directly'}`);
    void this.#connect(via).then((bulk) => {
      link.bulk = bulk;
      if (!bulk) main.close();
    });
  }
}
