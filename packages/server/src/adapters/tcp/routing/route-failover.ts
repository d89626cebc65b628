import type { NodeName } from '@meridian/core/base/ids';
import type { CancelTimer, Clock } from '../../../ports/clock.ts';
import type { Dialer } from '../dialer.ts';
import type { TcpLimits } from '../limits.ts';
import type { PeerConnection } from '../peer-connection.ts';
import type { PeerLink } from '../peer-link.ts';
import { RouteChoice } from './route-choice.ts';
import { RouteProbe } from './route-probe.ts';

/**
 * The number of ticks per `redialAfterSilenceMs`, the silence after which a peer is redialed. A tick is half a second
 * by default. Time is counted in ticks, so that a process that was paused does not blame its peers.
 */
const REDIAL_TICKS = 4;
/** A relay is tried after this many ticks of silence. By then a new direct connection would have been established. */
const RELAY_AFTER_TICKS = 7;
/**
 * If a peer sends data but responds to no ping for this many ticks, it is not receiving from this
 * node. A saturated link may delay a pong by seconds.
 */
const PONG_TIMEOUT_TICKS = 10;
/**
 * The pause after a direct attempt, after an attempt through one relay, and after each relay has been tried once. It is
 * short between relays, because a relay that cannot help reports that immediately, and the next relay may succeed.
 */
const PAUSE_TICKS = { direct: 4, relay: 1, afterAllRelays: 6 };

export interface RouteFailoverDependencies {
  readonly clock: Clock;
  readonly limits: TcpLimits;
  /** One per peer. A `Dialer` holds the peer's addresses and the state of the attempts to connect to it. */
  dialers(): Iterable<Dialer>;
  /** The open connections to `node`, if it is up. Their `main` connection carries urgent messages and pings. */
  linkTo(node: NodeName): PeerLink | undefined;
  /** The nodes that may relay a connection to `node`, best first. */
  relaysTo(node: NodeName): readonly NodeName[];
  /**
   * Opens a new main connection through the relay `via`, or directly if that is `undefined`. It replaces the current
   * one, unless `isNeeded` returns false by then. Calls `onEnd` in either case.
   */
  connect(dialer: Dialer, via: NodeName | undefined, isNeeded: () => boolean, onEnd: () => void): void;
  /** Opens a connection that only tests a route. On failure, `onEnd` is called without a connection. */
  connectProbe(node: NodeName, via: NodeName | undefined, onEnd: (connection?: PeerConnection) => void): void;
}

interface RetryState {
  /** Ticks until the next attempt. Infinite while an attempt is in progress. */
  pauseTicks: number;
}

interface FailoverState {
  /** How many ticks the peer has been silent or down. */
  silentTicks: number;
  /** When the main connection last received data, as of the previous tick. */
  lastReceivedAtMs: number | undefined;
  /** How many pongs the main connection had received at the previous tick. */
  pongs: number | undefined;
  /** The number of ticks since the peer's last pong in which it sent other data. */
  ticksWithoutPong: number;
  /** Whether the peer was connected through a relay at the previous tick. */
  wasRelayed: boolean;
  /** Selects the next relay, round-robin. */
  relaysTried: number;
  readonly direct: RetryState;
  readonly relayed: RetryState;
  /** Probes the routes to the peer, and picks one that delivers data. Created with the first connection. */
  choice?: RouteChoice;
}

/**
 * Finds another route to a peer whose connection has failed. Of two nodes, only the one with the smaller name does
 * this: the other's dialer is *passive*. A route is direct, or `via` a third node that relays the connection.
 * - If the connection is silent in either direction, redials while the old connection is still open. A
 * firewall may have dropped its state.
 * - If that does not help, or there is no connection, asks a third node to relay one.
 * - If a route works only partially, or the direct link has recovered, moves to the route that `RouteChoice` selects.
 */
export class RouteFailover {
  readonly #dependencies: RouteFailoverDependencies;
  readonly #states = new WeakMap<Dialer, FailoverState>();
  #cancelTimer: CancelTimer = () => {};

  constructor(dependencies: RouteFailoverDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    this.#cancelTimer = this.#dependencies.clock.timer(
      this.#dependencies.limits.redialAfterSilenceMs / REDIAL_TICKS,
      () => {
        this.start();
        for (const dialer of this.#dependencies.dialers()) if (!dialer.isPassive) this.#tick(dialer);
      },
    );
  }

  stop(): void {
    this.#cancelTimer();
  }

  /** Stops probing a peer that has left the layout. */
  forget(dialer: Dialer): void {
    this.#states.get(dialer)?.choice?.stop();
  }

  /** Whether data is arriving from the peer, but the probes of its current route fail repeatedly. */
  isFailing(dialer: Dialer): boolean {
    return this.#states.get(dialer)?.choice?.isFailing ?? false;
  }

  #tick(dialer: Dialer): void {
    const link = this.#dependencies.linkTo(dialer.node);
    const state = this.#stateOf(dialer);
    const [lastReceivedAtMs, pongs] = [link?.main.receivedAtMs, link?.main.pongsReceived];
    const hasSentData = lastReceivedAtMs !== state.lastReceivedAtMs;
    if (!pongs || pongs !== state.pongs) state.ticksWithoutPong = 0;
    else if (hasSentData) state.ticksWithoutPong += 1;
    state.pongs = pongs;
    const isMissingPongs = state.ticksWithoutPong >= PONG_TIMEOUT_TICKS;
    const isHealthy = link && !isMissingPongs && (hasSentData || !link.main.isAwaitingData);
    state.silentTicks = isHealthy ? 0 : state.silentTicks + 1;
    // If a relayed connection was lost, the direct link is already known to be down.
    if (!link && state.wasRelayed) state.silentTicks = RELAY_AFTER_TICKS;
    state.wasRelayed = link?.via !== undefined;
    state.lastReceivedAtMs = lastReceivedAtMs;
    for (const route of [state.direct, state.relayed]) route.pauseTicks -= 1;
    this.#switchToBetterRoute(dialer, link, state);
    if (dialer.isSwitchingRoute) return;
    // If the peer rejects this node's handshake, another route would not help.
    if (dialer.rejectionReason !== undefined) return;
    // A redial is abandoned if the old connection has recovered by the time the new one is ready.
    const isStillSilent = (): boolean => {
      const main = this.#dependencies.linkTo(dialer.node)?.main;
      return isMissingPongs ? main?.pongsReceived === pongs : main?.receivedAtMs === lastReceivedAtMs;
    };
    // If there is no connection, the dialer itself retries the direct route.
    if (link && state.silentTicks >= REDIAL_TICKS && state.direct.pauseTicks <= 0)
      this.#attemptRoute(dialer, state.direct, undefined, PAUSE_TICKS.direct, isStillSilent);
    if (state.silentTicks < RELAY_AFTER_TICKS || state.relayed.pauseTicks > 0) return;
    const relays = this.#dependencies.relaysTo(dialer.node);
    if (relays.length === 0) return;
    const via = relays[state.relaysTried++ % relays.length];
    const pause = state.relaysTried % relays.length === 0 ? PAUSE_TICKS.afterAllRelays : PAUSE_TICKS.relay;
    this.#attemptRoute(
      dialer,
      state.relayed,
      via,
      pause,
      () => isStillSilent() || !this.#dependencies.linkTo(dialer.node),
    );
  }

  /** Moves the connection if `RouteChoice` has found a better route. */
  #switchToBetterRoute(dialer: Dialer, link: PeerLink | undefined, state: FailoverState): void {
    if (link)
      state.choice ??= new RouteChoice({
        relays: () => this.#dependencies.relaysTo(dialer.node),
        newProbe: (via) => new RouteProbe((onEnd) => this.#dependencies.connectProbe(dialer.node, via, onEnd)),
      });
    const betterRoute = state.choice?.tick(link, Math.max(state.silentTicks, state.ticksWithoutPong));
    if (!betterRoute || dialer.isSwitchingRoute || dialer.rejectionReason !== undefined) return;
    dialer.isSwitchingRoute = true;
    const onEnd = (): void => {
      dialer.isSwitchingRoute = false;
    };
    // An earlier attempt may connect first. Replacing its connection would fail the requests in flight on it.
    const isNeeded = (): boolean => {
      const currentLink = this.#dependencies.linkTo(dialer.node);
      return !currentLink || currentLink === link || currentLink.via !== betterRoute.via;
    };
    this.#dependencies.connect(dialer, betterRoute.via, isNeeded, onEnd);
  }

  #attemptRoute(
    dialer: Dialer,
    route: RetryState,
    via: NodeName | undefined,
    pause: number,
    isNeeded: () => boolean,
  ): void {
    route.pauseTicks = Number.POSITIVE_INFINITY;
    this.#dependencies.connect(dialer, via, isNeeded, () => {
      route.pauseTicks = pause;
    });
  }

  #stateOf(dialer: Dialer): FailoverState {
    let state = this.#states.get(dialer);
    if (!state) {
      state = {
        silentTicks: 0,
        lastReceivedAtMs: undefined,
        pongs: undefined,
        ticksWithoutPong: 0,
        wasRelayed: false,
        relaysTried: 0,
        direct: { pauseTicks: 0 },
        relayed: { pauseTicks: 0 },
      };
      this.#states.set(dialer, state);
    }
    return state;
  }
}
