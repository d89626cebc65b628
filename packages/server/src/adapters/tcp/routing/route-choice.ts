import type { NodeName } from '@meridian/core/base/ids';
import type { PeerLink } from '../peer-link.ts';
import { LinkTrust, STABLE_TICKS } from './link-trust.ts';
import type { RouteProbe } from './route-probe.ts';

// A *route* to a peer is either the direct link, or a *relay*: a third node that forwards the bytes. A *probe* tests a
// route on a connection of its own, by sending *echoes*, which the peer returns. A route *delivers* if they come back
// in time, and its probe is *stable* after several such ticks in a row (`goodTicks`). The direct link is *avoided*
// after it has failed repeatedly. A peer has a *main* connection for urgent messages, and one for *bulk* data.
// Time is counted in ticks, two per second.

/** A connection is *stuck*, or stalled, after this many ticks without a response. Its route is then probed. */
const STUCK_TICKS = 2;
/** Probing continues for this many ticks after its last trigger. Two connection failures within that time also trigger it. */
const PROBING_TICKS = 20;
/** A relay takes over once it has delivered for this many ticks in which the current route has not. A slow peer is slow on both routes. */
const LEAD_TICKS = 4;
/** A bulk connection that has stalled for this many ticks is replaced as soon as its route delivers. */
const REPLACE_TICKS = 8;

/** The node that relays a connection, or `undefined` for the direct link. */
type Via = NodeName | undefined;

export interface RouteChoiceDependencies {
  /** The nodes that may relay a connection to the peer, best first. */
  relays(): readonly NodeName[];
  newProbe(via: Via): RouteProbe;
}

/**
 * Chooses the route to one peer, based on which route actually delivers data. A handshake proves little: it also
 * succeeds on a link that drops large packets, loses a third of all packets, or is up only briefly. A stalled
 * connection proves little too, because the link may be saturated or the peer busy. A stall therefore only starts
 * probes of the current route and of a relay, and the probe results decide.
 */
export class RouteChoice {
  readonly #dependencies: RouteChoiceDependencies;
  readonly #probes = new Map<Via, RouteProbe>();
  /** The outage history of the direct link. */
  readonly #directLinkTrust = new LinkTrust();
  #ticks = 0;
  /** The open connections to the peer on any route, not only on the direct link. `undefined` while disconnected. */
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
   * - `all`: the probe's `failures` at the previous tick, kept to detect a new failure.
   * - `whileReceiving`: only the failures during which the main connection still worked. A stable probe resets it.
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
   * Returns the route on which a new connection should replace the current one: `{ via: undefined }` for the direct
   * link, or `undefined` to keep the connection. `mainStuckTicks` is how long the peer has not responded on the main
   * connection.
   */
  tick(link: PeerLink | undefined, mainStuckTicks: number): { readonly via: Via } | undefined {
    this.#ticks += 1;
    if (link !== this.#link) this.#onLinkChange(link);
    if (link) this.#watchForStalls(link, mainStuckTicks);
    const isSuspect = !this.#via && this.#directLinkTrust.isOutageLikely && this.#dependencies.relays().length > 0;
    const shouldProbe = isSuspect || this.#ticks < this.#probeUntilTick;
    const relays = shouldProbe ? this.#dependencies.relays().filter((relay) => relay !== this.#via) : [];
    const relay = relays[this.#relaysTried % relays.length];
    // With `shouldProbe`, probe the direct link (`undefined`), the current route and one other relay. Otherwise probe
    // only the direct link, and only while traffic is relayed.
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

  /** Tells `#directLinkTrust` whether the direct link, and a relay, worked during this tick. */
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
   * Starts probing if either connection is stuck. The bulk connection is stuck while no echo returns on it. An echo is
   * requested on every tick, even while earlier ones are outstanding, so echoes keep arriving through a send queue of
   * any length, as long as the queue moves.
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
