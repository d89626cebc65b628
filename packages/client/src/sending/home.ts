// Brings a client with several endpoints back to its *home*: the nearest node that it has used. Otherwise a client
// would stay in a distant region after its node's restart, and a rolling restart would leave the last node without clients.

import type { HttpRequest } from '../http/messages.ts';
import { SLOW_MS } from '../http/retry-policy.ts';
import type { HttpConnection } from './connection.ts';

/** A node that responds this fast is near enough. Nodes whose response times differ by less are equally near. */
export const NEAR_MS = 10;
/** How often the home is probed during the first `SHORT_ABSENCE_MS_MAX` of an absence, and how often afterwards. */
const [PROBE_OFTEN_MS, PROBE_RARELY_MS] = [1_000, 30_000];
const SHORT_ABSENCE_MS_MAX = 180_000;
/** If one of two nodes drains, eight probes all reach it once in 256 times. They must end long before a node stops. */
const DRAINING_PROBES = { max: 8, withinMs: 250 };

/** Fails at a node that is starting, stopping or leaving. */
export const READINESS_PROBE: HttpRequest = { method: 'GET', path: '/health/ready?data=false', skipsQueue: true };

/** A period in which the client prefers another node to its home. */
interface Absence {
  readonly sinceMs: number;
  nextProbeAtMs: number;
  /** Whether the home was unreachable, or failed a readiness probe, or was too slow to respond to one. */
  wasUnready: boolean;
}

/** Only requests start probes, so an idle client has no timers. No request waits for a probe. */
export class Home {
  readonly #prefer: (node: HttpConnection) => void;
  #node: HttpConnection | undefined;
  /** The home's best response time. */
  #fastestMs = Number.POSITIVE_INFINITY;
  #absence: Absence | undefined;

  /** @param prefer makes a node the preferred node */
  constructor(prefer: (node: HttpConnection) => void) {
    this.#prefer = prefer;
  }

  /** Records a response time. A node that is clearly nearer than the home becomes the home. */
  onResponse(node: HttpConnection, elapsedMs: number): void {
    if (elapsedMs + (node === this.#node ? 0 : NEAR_MS) >= this.#fastestMs) return;
    this.#node = node;
    this.#fastestMs = elapsedMs;
  }

  /** Records that the client has chosen `preferred`, because the node before it was unreachable or not ready. */
  onUnready(preferred: HttpConnection): void {
    if (this.#node === preferred) return;
    const nowMs = performance.now();
    this.#absence ??= { sinceMs: nowMs, nextProbeAtMs: nowMs + PROBE_OFTEN_MS, wasUnready: true };
  }

  /** Probes the home in the background, if another node is preferred and a probe is due. */
  probeIfAway(preferred: HttpConnection): void {
    if (this.#node === undefined || this.#node === preferred) {
      this.#absence = undefined;
      return;
    }
    const nowMs = performance.now();
    this.#absence ??= { sinceMs: nowMs, nextProbeAtMs: nowMs, wasUnready: false };
    const absence = this.#absence;
    if (nowMs < absence.nextProbeAtMs) return;
    absence.nextProbeAtMs = nowMs + (nowMs - absence.sinceMs < SHORT_ABSENCE_MS_MAX ? PROBE_OFTEN_MS : PROBE_RARELY_MS);
    void this.#probe(this.#node, preferred, absence);
  }

  async #probe(home: HttpConnection, preferred: HttpConnection, absence: Absence): Promise<void> {
    // The nodes do not race. The home would lose for its new connection, which the race's end would close again.
    const homeMs = await timeUntilReady(home);
    const isNear =
      homeMs !== undefined &&
      (homeMs <= this.#fastestMs + NEAR_MS || homeMs <= ((await timeUntilReady(preferred)) ?? SLOW_MS) + NEAR_MS);
    if (absence !== this.#absence || home !== this.#node) return;
    // A home that failed a call although it is ready may be cut off from a quorum. Returning at once would fail more.
    const retryAtMs = absence.sinceMs + PROBE_RARELY_MS;
    if (!isNear) absence.wasUnready = true;
    else if (absence.wasUnready || performance.now() >= retryAtMs) this.#prefer(home);
    else absence.nextProbeAtMs = retryAtMs;
  }
}

/**
 * Whether an endpoint that has reported draining is still ready. A load balancer passes on the reports of all its nodes,
 * so it takes several probes, each on a new connection, to tell that none of them will stay.
 */
export async function hasReadyNode(endpoint: HttpConnection): Promise<boolean> {
  const endMs = performance.now() + DRAINING_PROBES.withinMs;
  for (let count = 0; count < DRAINING_PROBES.max && performance.now() < endMs; count++)
    if ((await timeUntilReady(endpoint, true)) !== undefined) return true;
  return false;
}

/** The response time of a readiness probe, or `undefined` if the node is not ready or is slow. */
async function timeUntilReady(node: HttpConnection, wantsNewConnection = false): Promise<number | undefined> {
  const [end, startedMs] = [new AbortController(), performance.now()];
  const timer = setTimeout(() => end.abort(), SLOW_MS);
  const response = await node
    .send({ ...READINESS_PROBE, wantsNewConnection, signal: end.signal })
    .catch(() => undefined);
  clearTimeout(timer);
  return response && response.status < 500 ? performance.now() - startedMs : undefined;
}
