import type { RegionName } from '@meridian/core/base/ids';

/** Round-trip times in milliseconds, keyed by region pair: `a|b`, in either order. */
export type RttTable = Readonly<Record<string, number>>;

export interface WanStatus {
  readonly region: RegionName;
  readonly regions: readonly RegionName[];
  readonly rtt: RttTable;
  /** Region pairs in a network partition: no traffic passes between them by any route. */
  readonly split: readonly (readonly [RegionName, RegionName])[];
  /** Region pairs that are cut only in the direction from the first region to the second. */
  readonly oneWay: readonly (readonly [RegionName, RegionName])[];
  /** Region pairs whose direct link is down. A third region may relay their traffic. */
  readonly cut: readonly (readonly [RegionName, RegionName])[];
  /** The bandwidth of the links that have a limit, in Mbit/s. */
  readonly mbit: Readonly<Record<string, number>>;
  /** The fraction of messages, from 0 to 1, that are delayed as if TCP had lost and retransmitted them. */
  readonly loss: number;
}

type Pair = readonly [RegionName, RegionName];

type ValuesByLink = readonly (readonly [string, number])[];

/** A validated request to change the links. `isHeal` ends all partitions and cuts. `isOneWay` applies to `split`. */
interface WanChange {
  readonly isHeal: boolean;
  readonly isOneWay: boolean;
  readonly split: readonly Pair[];
  readonly cut: readonly Pair[];
  readonly rtt: ValuesByLink;
  readonly mbit: ValuesByLink;
  readonly loss: number | undefined;
}

const FIELDS = ['split', 'oneWay', 'cut', 'heal', 'rtt', 'mbit', 'loss'];
/** A minute: far more than any place on Earth needs. */
const RTT_MS_MAX = 60_000;
/** The parameters that a change can set per link. A bandwidth of 0 removes the limit. */
const LINK_PARAMETERS = {
  rtt: { what: 'round trip', units: 'milliseconds', unit: 'ms', example: 120, max: RTT_MS_MAX },
  mbit: { what: 'bandwidth', units: 'Mbit/s', unit: 'Mbit/s', example: 10, max: 1_000_000 },
};
/** With higher loss, a link is effectively cut: use `split` instead. */
const LOSS_MAX = 0.9;

/**
 * The state of the simulated links between regions, as one node sees it: latency, bandwidth, packet loss and outages.
 * `WanTransport` delays or drops messages accordingly, and `POST /admin/wan` changes the state.
 */
export class WanNetwork {
  readonly region: RegionName;
  #regions: readonly RegionName[];
  readonly #rttMs = new Map<string, number>();
  readonly #partitionedLinks = new Map<string, Pair>();
  readonly #oneWayCuts = new Map<string, Pair>();
  readonly #cutLinks = new Map<string, Pair>();
  readonly #mbit = new Map<string, number>();
  #loss = 0;

  /** Ignores entries of `rtt` for regions outside the cluster, so that all clusters can share one table. */
  constructor(region: RegionName, regions: readonly RegionName[], rtt: RttTable) {
    this.region = region;
    this.#regions = regions;
    for (const [key, ms] of Object.entries(rtt)) {
      const pair = this.#parseRegionPair(key);
      if (pair) this.#rttMs.set(linkKey(pair), ms);
    }
  }

  /** Updates the cluster's set of regions. Links between the remaining regions keep their state. */
  updateRegions(regions: readonly RegionName[], rttMs: (one: RegionName, other: RegionName) => number): void {
    const isGone = (pair: Pair): boolean => pair.some((region) => !regions.includes(region));
    for (const links of [this.#partitionedLinks, this.#oneWayCuts, this.#cutLinks])
      for (const [name, pair] of links) if (isGone(pair)) links.delete(name);
    for (const valuesByLink of [this.#rttMs, this.#mbit])
      for (const name of valuesByLink.keys()) if (isGone(name.split('|') as unknown as Pair)) valuesByLink.delete(name);
    for (const region of regions.filter((name) => !this.#regions.includes(name)))
      for (const other of regions)
        if (other !== region) this.#rttMs.set(linkKey([region, other]), rttMs(region, other));
    this.#regions = regions;
  }

  get loss(): number {
    return this.#loss;
  }

  rttMs(other: RegionName, from = this.region): number {
    return this.#rttMs.get(linkKey([from, other])) ?? 0;
  }

  mbit(other: RegionName, from = this.region): number {
    return this.#mbit.get(linkKey([from, other])) ?? Number.POSITIVE_INFINITY;
  }

  /** Whether the direct link between two regions works in both directions. */
  isLinkUp(one: RegionName, other: RegionName): boolean {
    const name = linkKey([one, other]);
    return (
      !this.#partitionedLinks.has(name) &&
      !this.#cutLinks.has(name) &&
      !this.isCutOneWay(one, other) &&
      !this.isCutOneWay(other, one)
    );
  }

  isLinkCut(other: RegionName): boolean {
    return this.#cutLinks.has(linkKey([this.region, other]));
  }

  isPartitionedFrom(other: RegionName): boolean {
    return this.#partitionedLinks.has(linkKey([this.region, other]));
  }

  isCutOneWay(from: RegionName, to: RegionName): boolean {
    return this.#oneWayCuts.has(directionKey([from, to]));
  }

  status(): WanStatus {
    return {
      region: this.region,
      regions: this.#regions,
      rtt: Object.fromEntries(this.#rttMs),
      split: [...this.#partitionedLinks.values()],
      oneWay: [...this.#oneWayCuts.values()],
      cut: [...this.#cutLinks.values()],
      mbit: Object.fromEntries(this.#mbit),
      loss: this.#loss,
    };
  }

  /** Applies the whole change, or returns why it is invalid. `heal` is applied before any new partitions. */
  apply(change: unknown): string | undefined {
    const parsedChange = this.#parseChange(change);
    if (typeof parsedChange === 'string') return parsedChange;
    if (parsedChange.isHeal) {
      this.#partitionedLinks.clear();
      this.#oneWayCuts.clear();
      this.#cutLinks.clear();
    }
    for (const pair of parsedChange.split) {
      if (parsedChange.isOneWay) this.#oneWayCuts.set(directionKey(pair), pair);
      else this.#partitionedLinks.set(linkKey(pair), pair);
    }
    for (const [key, ms] of parsedChange.rtt) this.#rttMs.set(key, ms);
    for (const pair of parsedChange.cut) this.#cutLinks.set(linkKey(pair), pair);
    for (const [key, mbit] of parsedChange.mbit) {
      if (mbit === 0) this.#mbit.delete(key);
      else this.#mbit.set(key, mbit);
    }
    this.#loss = parsedChange.loss ?? this.#loss;
    return undefined;
  }

  #parseChange(change: unknown): WanChange | string {
    if (!isObject(change)) return 'The change must be an object.';
    const unknown = Object.keys(change).find((field) => !FIELDS.includes(field));
    if (unknown !== undefined) return `The field ${JSON.stringify(unknown)} is unknown. Use ${FIELDS.join(', ')}.`;
    const { heal = false, oneWay: isOneWay = false, loss, split = [], cut = [], rtt = {}, mbit = {} } = change;
    if (typeof heal !== 'boolean') return 'The field "heal" must be true or false.';
    if (typeof isOneWay !== 'boolean') return 'The field "oneWay" must be true or false.';
    if (loss !== undefined && !isWithin(loss, LOSS_MAX))
      return `The field "loss" must be a share from 0 to ${LOSS_MAX}.`;
    const pairs = this.#readPairs('split', split);
    if (typeof pairs === 'string') return pairs;
    const cutPairs = this.#readPairs('cut', cut);
    if (typeof cutPairs === 'string') return cutPairs;
    const limits = this.#readLinkParameter('mbit', mbit);
    if (typeof limits === 'string') return limits;
    const rttMs = this.#readLinkParameter('rtt', rtt);
    if (typeof rttMs === 'string') return rttMs;
    return { isHeal: heal, isOneWay, split: pairs, cut: cutPairs, rtt: rttMs, mbit: limits, loss };
  }

  #readPairs(field: 'split' | 'cut', split: unknown): readonly Pair[] | string {
    const problem = `The field "${field}" must be a list of pairs of regions, such as [["us-east","eu-central"]].`;
    if (!Array.isArray(split)) return problem;
    const pairs: Pair[] = [];
    for (const names of split as readonly unknown[]) {
      if (!Array.isArray(names) || names.length !== 2) return problem;
      const [from, to] = names as readonly unknown[];
      const unknown = this.#unknownRegionProblem(from, to);
      if (unknown) return unknown;
      if (from === to) return `A ${field} needs two different regions, not ${JSON.stringify(from)} twice.`;
      pairs.push([from as RegionName, to as RegionName]);
    }
    return pairs;
  }

  #readLinkParameter(field: keyof typeof LINK_PARAMETERS, valuesByLink: unknown): ValuesByLink | string {
    const { what, units, unit, example, max } = LINK_PARAMETERS[field];
    if (!isObject(valuesByLink))
      return `The field "${field}" must contain ${units} for pairs of regions, such as {"us-east|eu-central": ${example}}.`;
    const entries: (readonly [string, number])[] = [];
    for (const [key, value] of Object.entries(valuesByLink)) {
      const pair = this.#parseRegionPair(key);
      if (!pair) {
        const [from, to, ...more] = key.split('|');
        if (to === undefined || more.length > 0)
          return `${JSON.stringify(key)} is not a pair of regions. Write it as "a|b".`;
        return this.#unknownRegionProblem(from, to) as string;
      }
      if (!isWithin(value, max))
        return `The ${what} of ${JSON.stringify(key)} must be a number from 0 to ${max} ${unit}.`;
      entries.push([linkKey(pair), value]);
    }
    return entries;
  }

  #parseRegionPair(key: string): Pair | undefined {
    const names = key.split('|');
    return names.length === 2 && !this.#unknownRegionProblem(...names) ? (names as unknown as Pair) : undefined;
  }

  /** Returns an error message if one of the names is not a region of the cluster. */
  #unknownRegionProblem(...names: readonly unknown[]): string | undefined {
    const at = names.findIndex((name) => !(this.#regions as readonly unknown[]).includes(name));
    if (at < 0) return undefined;
    return `This cluster has no region ${JSON.stringify(names[at])}. Its regions are ${this.#regions.join(', ')}.`;
  }
}

/** The map key of a link, which is the same for both directions. */
function linkKey(pair: Pair): string {
  return [...pair].sort().join('|');
}

/** The map key of one direction of a link. */
function directionKey(pair: Pair): string {
  return pair.join('>');
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isWithin(value: unknown, max: number): value is number {
  return typeof value === 'number' && value >= 0 && value <= max;
}
