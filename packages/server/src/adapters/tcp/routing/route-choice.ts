import type { NodeName } from '@meridian/core/base/ids';
import type { PeerLink } from '../peer-link.ts';
import { LinkTrust, STABLE_TICKS } from './link-trust.ts';
import type { RouteProbe } from './route-probe.ts';

// When the direct link to a peer is broken, a third node, a *relay*, can forward the traffic. This file chooses the
// *route* to one peer: the direct link, or one of the relays. Time is counted in ticks, two per second.
//
// The peer's two connections, *main* for urgent messages and *bulk* for large data, say little about a route. Their
// handshakes succeed even on a link that drops large packets, and they also stall when the link is saturated or the
// peer is busy. So a stall only starts *probes*. A probe opens its own connection on one route, and sends a large
// *echo* on each tick. The route *delivers* while the peer returns the echoes in time (`goodTicks` above 0).
//
// Traffic moves to a relay if the relay delivers while the current route does not. It returns when the direct link is
// *stable*: has delivered for several ticks in a row. A direct link that keeps failing is *avoided* for longer
// (link-trust.ts).

/** A connection is *stuck* after this many ticks without a response. */
const STUCK_TICKS = 2;
/** Once started, probing continues for this many ticks. Two disconnects within as many ticks also start it. */
const PROBING_TICKS = 20;
/**
 * A relay takes over once it has delivered for this many ticks in which the current route has not. A peer that is
 * merely slow causes no switch, because it is slow on both routes.
 */
const LEAD_TICKS = 4;
/** A bulk connection that has had no response for this many ticks is replaced, provided that its route works. */
const REPLACE_TICKS = 8;

/** The node that relays a connection, or `undefined` for the direct link. */
type Via = NodeName | undefined;

export interface RouteChoiceDependencies {
  /** The nodes that may relay a connection to the peer, best first. */
  relays(): readonly NodeName[];
  newProbe(via: Via): RouteProbe;
}

export class RouteChoice {
  readonly #dependencies: RouteChoiceDependencies;
  readonly #probes = new Map<Via, RouteProbe>();
  /** The outage history of the direct link. */
  readonly #directLinkTrust = new LinkTrust();
  #ticks = 0;
  /** The peer's main and bulk connection, whichever route they take. `undefined` while disconnected. */
  #link: PeerLink | undefined;
  /** The current route or, while the peer is disconnected, the last one. */
  #via: Via;
  #bulkEchoesAtLastTick: number | undefined;
  #bulkStuckTicks = 0;
  #probeUntilTick = 0;
  #disconnectedAtTick = Number.NEGATIVE_INFINITY;
  /** Selects the relay to probe, round-robin. It advances when that relay's probe fails. */
  #relaysTried = 0;
  /** For how many ticks the probed relay has delivered while the current route has not. */
  #relayLeadTicks = 0;
  /**
   * How often the current route's probe has failed.
   * - `all`: the count at the previous tick. A higher count now means a new failure.
   * - `whileReceiving`: the failures while the main connection was not stuck. Reset when the route works again.
   */
  readonly #probeFailures = { all: 0, whileReceiving: 0 };

  constructor(dependencies: RouteChoiceDependencies) {
    this.#dependencies = dependencies;
  }

  /** Whether data is arriving from the peer, but the current route's probe fails repeatedly. */
  get isFailing(): boolean {
    return this.#probeFailures.whileReceiving > 1;
  }

  /**
   * Advances by one tick. Returns the route on which to reconnect (`{ via: undefined }` is the direct link), or
   * `undefined` to change nothing. `mainStuckTicks` is how long the main connection has had no response.
   */
  tick(link: PeerLink | undefined, mainStuckTicks: number): { readonly via: Via } | undefined {
    this.#ticks += 1;
    if (link !== this.#link) this.#onLinkChange(link);
    if (link) this.#watchForStalls(link, mainStuckTicks);
    // If the direct link is in use and likely to fail again, probe in advance: a short outage would be over before new
    // probes had connected.
    const isSuspect = !this.#via && this.#directLinkTrust.isOutageLikely && this.#dependencies.relays().length > 0;
    const shouldProbe = isSuspect || this.#ticks < this.#probeUntilTick;
    const relays = shouldProbe ? this.#dependencies.relays().filter((relay) => relay !== this.#via) : [];
    const relay = relays[this.#relaysTried % relays.length];
    // Probe the direct link (`undefined`), the current route and one other relay. Without a reason to probe, relayed
    // traffic still needs a probe of the direct link, to find out when it can return.
    this.#runProbes(shouldProbe ? [undefined, this.#via, relay] : link?.via ? [undefined] : []);
    const currentProbe = this.#probes.get(this.#via);
    const isCurrentRouteFine = !currentProbe || isStable(currentProbe);
    if (isCurrentRouteFine) this.#probeFailures.whileReceiving = 0;
    else if (link && mainStuckTicks < STUCK_TICKS && currentProbe.failures > this.#probeFailures.all)
      this.#probeFailures.whileReceiving++;
    this.#probeFailures.all = currentProbe?.failures ?? 0;
    const relayProbe = relay && this.#probes.get(relay);
    this.#recordDirectLinkHealth(mainStuckTicks, relayProbe);
    if (link?.via && this.#mayReturnToDirect(currentProbe)) return { via: undefined };
    if (this.#isRelayAhead(relayProbe, currentProbe)) {
      if (!this.#via) this.#directLinkTrust.blameDirectLink();
      return { via: relay };
    }
    // A reconnect, for example after the relay restarts, can put traffic back on an avoided link. Leave it again.
    if (!this.#via && this.#directLinkTrust.isAvoided && isStable(relayProbe) && !relayProbe?.failures)
      return { via: relay };
    // If the route works but the bulk connection is stuck, reconnect on the same route.
    return isCurrentRouteFine && this.#bulkStuckTicks >= REPLACE_TICKS ? { via: this.#via } : undefined;
  }

  stop(): void {
    this.#runProbes([]);
  }

  /**
   * Tells `#directLinkTrust` whether the direct link worked during this tick (first argument), and whether a relay did
   * (second argument). The route in use is judged by its traffic, and the other route by its probe.
   */
  #recordDirectLinkHealth(mainStuckTicks: number, relayProbe: RouteProbe | undefined): void {
    const directProbe = this.#probes.get(undefined);
    const isFlowing = this.#link !== undefined && Math.max(mainStuckTicks, this.#bulkStuckTicks) < STUCK_TICKS;
    if (this.#via) {
      // While traffic moves back to the direct link, there is briefly no connection. That is not an outage.
      if (this.#link || this.#ticks - this.#disconnectedAtTick > STUCK_TICKS)
        this.#directLinkTrust.tick(Boolean(directProbe?.goodTicks), isFlowing);
    } else
      this.#directLinkTrust.tick(
        isFlowing && !directProbe?.isFailing,
        Boolean(relayProbe?.goodTicks) && !relayProbe?.isAwaitingEcho,
      );
  }

  /**
   * Whether relayed traffic may return to the direct link. The link's probe must be stable. An avoided link is used
   * only if the current relay is failing. A relay whose probe has no result yet does not count as failing.
   */
  #mayReturnToDirect(currentProbe: RouteProbe | undefined): boolean {
    return (
      isStable(this.#probes.get(undefined)) && (!this.#directLinkTrust.isAvoided || currentProbe?.isFailing === true)
    );
  }

  /** Starts probing if the connection was lost twice within `PROBING_TICKS`. Stops probing if the route has changed. */
  #onLinkChange(link: PeerLink | undefined): void {
    const previousLink = this.#link;
    this.#link = link;
    this.#bulkStuckTicks = 0;
    if (previousLink) {
      if (this.#ticks - this.#disconnectedAtTick < PROBING_TICKS) this.#probeUntilTick = this.#ticks + PROBING_TICKS;
      this.#disconnectedAtTick = this.#ticks;
    }
    if (!link || link.via === this.#via) return;
    this.#via = link.via;
    this.#probeUntilTick = 0;
  }

  /**
   * Starts probing if either connection is stuck. The bulk connection is tested with echoes of its own. One is
   * requested on every tick, without waiting for earlier ones. So even behind a long send queue, echoes keep returning
   * for as long as the queue moves.
   */
  #watchForStalls({ bulk }: PeerLink, mainStuckTicks: number): void {
    this.#bulkStuckTicks = bulk && bulk.echoesReturned === this.#bulkEchoesAtLastTick ? this.#bulkStuckTicks + 1 : 0;
    this.#bulkEchoesAtLastTick = bulk?.echoesReturned;
    bulk?.askForEcho();
    if (Math.max(mainStuckTicks, this.#bulkStuckTicks) >= STUCK_TICKS)
      this.#probeUntilTick = this.#ticks + PROBING_TICKS;
  }

  #runProbes(routes: readonly Via[]): void {
    for (const via of routes) if (!this.#probes.has(via)) this.#probes.set(via, this.#dependencies.newProbe(via));
    for (const [via, probe] of this.#probes) {
      if (routes.includes(via)) probe.tick();
      else {
        probe.stop();
        this.#probes.delete(via);
      }
    }
  }

  /** Whether the probed relay has delivered for `LEAD_TICKS` in which the current route has not. */
  #isRelayAhead(relayProbe: RouteProbe | undefined, currentProbe: RouteProbe | undefined): boolean {
    if (relayProbe?.failures) this.#relaysTried += 1; // The next tick probes the next relay.
    if (!relayProbe?.goodTicks) this.#relayLeadTicks = 0;
    else if (currentProbe?.goodTicks === 0 || (currentProbe?.isAwaitingEcho && !relayProbe.isAwaitingEcho))
      this.#relayLeadTicks += 1;
    return this.#relayLeadTicks >= LEAD_TICKS;
  }
}

function isStable(probe: RouteProbe | undefined): boolean {
  return (probe?.goodTicks ?? 0) >= STABLE_TICKS.min;
}
