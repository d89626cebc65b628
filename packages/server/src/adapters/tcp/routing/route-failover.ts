import type { NodeName } from '@meridian/core/base/ids';
import type { CancelTimer, Clock } from '../../../ports/clock.ts';
import type { Dialer } from '../dialer.ts';
import type { TcpLimits } from '../limits.ts';
import type { PeerConnection } from '../peer-connection.ts';
import type { PeerLink } from '../peer-link.ts';
import { RouteChoice } from './route-choice.ts';
import { RouteProbe } from './route-probe.ts';

/** Time is counted in ticks, so that a process that was paused does not blame its peers. There are this many in `redialMs`. */
const TICKS = 4;
/** A relay is tried after this many ticks without a sign of life. By then a new direct connection would have been made. */
const RELAY_AFTER_TICKS = 7;
/** A peer that speaks but answers no ping for this many ticks does not hear this node. A full link may delay an answer by seconds. */
const PONG_TIMEOUT_TICKS = 10;
/** The pauses after an attempt. A relay that cannot help says so at once, and the next one may. */
const PAUSE_TICKS = { direct: 4, relay: 1, afterAllRelays: 6 };

export interface RouteFailoverDependencies {
  readonly clock: Clock;
  readonly limits: TcpLimits;
  dialers(): Iterable<Dialer>;
  linkTo(node: NodeName): PeerLink | undefined;
  /** The nodes that may carry a connection to this one, the best first. */
  relaysTo(node: NodeName): readonly NodeName[];
  /** Makes a new main connection in place of the present one, unless `isNeeded` says no by then. Calls `onEnd` in either case. */
  connect(dialer: Dialer, via: NodeName | undefined, isNeeded: () => boolean, onEnd: () => void): void;
  /** Makes a connection that carries only echoes. `onEnd` gets none if that fails. */
  connectProbe(node: NodeName, via: NodeName | undefined, onEnd: (connection?: PeerConnection) => void): void;
}

interface Route {
  /** Ticks until the next attempt. It is infinite while one is under way. */
  pause: number;
}

interface FailoverState {
  /** For how many ticks the peer has been silent or down. */
  ticks: number;
  heard: number | undefined;
  pongs: number | undefined;
  /** In how many ticks since its last pong the peer has sent something else. */
  unansweredTicks: number;
  wasRelayed: boolean;
  relaysTried: number;
  readonly direct: Route;
  readonly relayed: Route;
  /** Made with the first connection. */
  choice?: RouteChoice;
}

/**
 * Finds another route to a peer that this node is to connect to:
 * - If its connection is silent in either direction, it dials again while the old one is still open. A firewall may have forgotten that one.
 * - If that does not help, or there is no connection, it asks a third node to carry one.
 * - If a route works only in part, or the direct link is back, it moves to the route that `RouteChoice` names.
 */
export class RouteFailover {
  readonly #dependencies: RouteFailoverDependencies;
  readonly #states = new WeakMap<Dialer, FailoverState>();
  #cancelTimer: CancelTimer = () => {};

  constructor(dependencies: RouteFailoverDependencies) {
    this.#dependencies = dependencies;
  }

  start(): void {
    this.#cancelTimer = this.#dependencies.clock.timer(this.#dependencies.limits.redialMs / TICKS, () => {
      this.start();
      for (const dialer of this.#dependencies.dialers()) if (!dialer.isPassive) this.#tick(dialer);
    });
  }

  stop(): void {
    this.#cancelTimer();
  }

  /** Ends the probes of a peer that has left the layout. */
  forget(dialer: Dialer): void {
    this.#states.get(dialer)?.choice?.stop();
  }

  isFailing(dialer: Dialer): boolean {
    return this.#states.get(dialer)?.choice?.isFailing ?? false;
  }

  #tick(dialer: Dialer): void {
    const link = this.#dependencies.linkTo(dialer.node);
    const state = this.#stateOf(dialer);
    const [lastReceivedAtMs, pongs] = [link?.main.receivedAtMs, link?.main.pongs];
    const hasSentData = lastReceivedAtMs !== state.heard;
    if (!pongs || pongs !== state.pongs) state.unansweredTicks = 0;
    else if (hasSentData) state.unansweredTicks += 1;
    state.pongs = pongs;
    const isMissingPongs = state.unansweredTicks >= PONG_TIMEOUT_TICKS;
    const isHealthy = link && !isMissingPongs && (hasSentData || !link.main.isAwaitingData);
    state.ticks = isHealthy ? 0 : state.ticks + 1;
    // If a relay has gone, the direct link is already known to be down.
    if (!link && state.wasRelayed) state.ticks = RELAY_AFTER_TICKS;
    state.wasRelayed = link?.via !== undefined;
    state.heard = lastReceivedAtMs;
    for (const route of [state.direct, state.relayed]) route.pause -= 1;
    this.#choose(dialer, link, state);
    if (dialer.isMoving) return;
    // A refusal is the same on every route.
    if (dialer.rejection !== undefined) return;
    const isUnchanged = (): boolean => {
      const main = this.#dependencies.linkTo(dialer.node)?.main;
      return isMissingPongs ? main?.pongs === pongs : main?.receivedAtMs === lastReceivedAtMs;
    };
    // Without a connection, the dialer itself tries the direct route.
    if (link && state.ticks >= TICKS && state.direct.pause <= 0)
      this.#try(dialer, state.direct, undefined, PAUSE_TICKS.direct, isUnchanged);
    if (state.ticks < RELAY_AFTER_TICKS || state.relayed.pause > 0) return;
    const relays = this.#dependencies.relaysTo(dialer.node);
    if (relays.length === 0) return;
    const via = relays[state.relaysTried++ % relays.length];
    const pause = state.relaysTried % relays.length === 0 ? PAUSE_TICKS.afterAllRelays : PAUSE_TICKS.relay;
    this.#try(dialer, state.relayed, via, pause, () => isUnchanged() || !this.#dependencies.linkTo(dialer.node));
  }

  #choose(dialer: Dialer, link: PeerLink | undefined, state: FailoverState): void {
    if (link)
      state.choice ??= new RouteChoice({
        relays: () => this.#dependencies.relaysTo(dialer.node),
        newProbe: (via) => new RouteProbe((onEnd) => this.#dependencies.connectProbe(dialer.node, via, onEnd)),
      });
    const better = state.choice?.tick(link, Math.max(state.ticks, state.unansweredTicks));
    if (!better || dialer.isMoving || dialer.rejection !== undefined) return;
    dialer.isMoving = true;
    const onEnd = (): void => {
      dialer.isMoving = false;
    };
    // An earlier attempt may get there first. Replacing its connection would fail the requests that are on it.
    const isNeeded = (): boolean => {
      const present = this.#dependencies.linkTo(dialer.node);
      return !present || present === link || present.via !== better.via;
    };
    this.#dependencies.connect(dialer, better.via, isNeeded, onEnd);
  }

  #try(dialer: Dialer, route: Route, via: NodeName | undefined, pause: number, isNeeded: () => boolean): void {
    route.pause = Number.POSITIVE_INFINITY;
    this.#dependencies.connect(dialer, via, isNeeded, () => {
      route.pause = pause;
    });
  }

  #stateOf(dialer: Dialer): FailoverState {
    let state = this.#states.get(dialer);
    if (!state) {
      state = {
        ticks: 0,
        heard: undefined,
        pongs: undefined,
        unansweredTicks: 0,
        wasRelayed: false,
        relaysTried: 0,
        direct: { pause: 0 },
        relayed: { pause: 0 },
      };
      this.#states.set(dialer, state);
    }
    return state;
  }
}
