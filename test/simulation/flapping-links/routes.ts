import type { NodeName } from '@meridian/core/base/ids';
import { Dialer } from '@meridian/server/adapters/tcp/dialer';
import { TCP_LIMITS } from '@meridian/server/adapters/tcp/limits';
import type { PeerConnection } from '@meridian/server/adapters/tcp/peer-connection';
import type { PeerLink } from '@meridian/server/adapters/tcp/peer-link';
import { RouteFailover } from '@meridian/server/adapters/tcp/routing/route-failover';
import { PING_MS } from '@meridian/server/node/runtime/limits';
import { ProcessClock, type VirtualTime } from '../ports/virtual-time.ts';

const RELAY = 'relay' as NodeName;

/** A route to the peer. While it is down, it holds all data as TCP does, or else resets its connections. */
export class Route {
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

  roundTrips(count: number, onResponse: () => void, onReset: () => void): void {
    this.#time.at(count * this.#rttMs, () => {
      if (!this.#held) onResponse();
      else if (this.#resets) onReset();
      else this.#held.push(() => this.roundTrips(count, onResponse, onReset));
    });
  }
}

/** What the choice of a route sees of a `PeerConnection`. */
class Connection {
  echoesReturned = 0;
  isClosed = false;
  receivedAtMs: number;
  readonly isAwaitingData = true;
  readonly #time: VirtualTime;
  readonly #route: Route;

  constructor(time: VirtualTime, route: Route) {
    this.#time = time;
    this.#route = route;
    this.receivedAtMs = time.nowMs;
  }

  get pongsReceived(): number {
    return this.echoesReturned;
  }

  askForEcho(): void {
    const onResponse = (): void => {
      this.echoesReturned += 1;
      this.receivedAtMs = this.#time.nowMs;
    };
    this.#route.roundTrips(1, onResponse, () => this.close());
  }

  close(): void {
    this.isClosed = true;
  }
}

/** Runs the transport's own choice of a route, on simulated connections to one peer. */
export class DialingNode {
  link: { readonly main: Connection; readonly via: NodeName | undefined; bulk?: Connection | undefined } | undefined;
  /** One line for each main connection. */
  readonly story: string[] = [];
  readonly #time: VirtualTime;
  readonly #routes: { readonly direct: Route; readonly relayed: Route };
  readonly #dialer = new Dialer('peer' as NodeName, [], false);

  constructor(time: VirtualTime, direct: Route, relayed: Route) {
    this.#time = time;
    this.#routes = { direct, relayed };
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
    else if (!this.#dialer.isSwitchingRoute) void this.#connectMain(undefined, () => !this.link);
  }

  #connect(via: NodeName | undefined): Promise<Connection | undefined> {
    const route = via ? this.#routes.relayed : this.#routes.direct;
    return new Promise((resolve) => {
      const fail = (): void => resolve(undefined);
      this.#time.at(TCP_LIMITS.handshakeMs, fail);
      // A detour begins with a handshake with the relay.
      route.roundTrips(via ? 4 : 3, () => resolve(new Connection(this.#time, route)), fail);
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
