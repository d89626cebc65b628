// Fault tolerance analysis: which losses of a store, zone or region each namespace survives. The result is
// printed by `meridian doctor`, by `namespace create` and in layout plans.

import { createHash } from 'node:crypto';
import { namesText } from '@meridian/client/reports/figures';
import { majoritySize, type Replica } from '@meridian/core/cluster/placement/by-distance';
import type { Layout, Placement } from '@meridian/core/cluster/placement/layout';
import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { BALANCE_COMMAND } from './voter-lines.ts';

interface Region {
  readonly name: string;
  readonly stores: readonly { readonly name: string; readonly zone?: string | undefined }[];
}

interface PlacedNamespace {
  readonly name: string;
  readonly mode?: string | undefined;
  readonly placement?: Placement | undefined;
  /** In place of a placement, for the metadata. */
  readonly voters?: readonly Replica[];
}

export interface FaultTolerance {
  /** For example, "orders, carts: losing the store us-1 loses data". */
  readonly line: string;
  /** Whether the line names a harmful loss, other than the unavoidable one of the cluster's only region. */
  readonly hasAvoidableRisk: boolean;
  /** What removes the risk, if a placement in any three regions is not possible. */
  readonly remedy?: string;
}

/** A set of stores that can fail together. */
interface FailureDomain {
  readonly kind: 'store' | 'zone' | 'region';
  readonly name: string;
  readonly stores: readonly string[];
}

/** The effects on a namespace ("it") of losing a failure domain, from none to the worst. A harm is an index here. */
const HARMS = ['', 'makes it unavailable', 'makes it unavailable, and may lose its last writes', 'loses data'] as const;
const NAMES_MAX = 5;

/** Reports which stores, zones and regions each namespace cannot afford to lose. Equal results share a line. */
export function assessFaultTolerance(
  regions: readonly Region[],
  namespaces: readonly PlacedNamespace[],
  usableRegions = regions.length,
): readonly FaultTolerance[] {
  const [table, domains] = [buildPlacementTable(regions), listFailureDomains(regions)];
  const byModeAndPlacement = Map.groupBy(namespaces, ({ mode, placement, voters }) =>
    JSON.stringify([mode === 'strong', placement, voters]),
  );
  const assessments = [...byModeAndPlacement.values()].map((members) => {
    const { mode, placement = 'all', voters } = members[0] as PlacedNamespace;
    const replicaSets = voters
      ? [voters]
      : [...new Set(ALL_PARTITIONS.map((partition) => table.replicas(placement, partition)))];
    const harmOf = (domain: FailureDomain): number =>
      Math.max(...replicaSets.map((list) => harmTo(list, domain, mode === 'strong')));
    const critical = criticalDomains(domains, harmOf);
    const isAvoidable = critical.some(([{ kind }]) => kind !== 'region' || usableRegions > 1);
    return { members, text: describeRisks(critical), isAvoidable };
  });
  return [...Map.groupBy(assessments, ({ text }) => text)].map(([text, groups]) => {
    const names = groups.flatMap(({ members }) => members.map(({ name }) => name));
    return { line: `${namesText(names, NAMES_MAX)}: ${text}`, hasAvoidableRisk: groups.some((one) => one.isAvoidable) };
  });
}

/** The same for all of a cluster. Its metadata comes first, and on a line of its own if it is at risk. */
export function assessCluster(
  regions: readonly Region[],
  namespaces: readonly PlacedNamespace[],
  voterNames: readonly string[],
): readonly FaultTolerance[] {
  if (regions.length === 0) return [];
  const voters = regions.flatMap(({ name: region, stores }) =>
    stores.filter(({ name }) => voterNames.includes(name)).map(({ name }) => ({ store: name, region })),
  ) as unknown as readonly Replica[];
  const metadata = { name: "the cluster's metadata", mode: 'strong', voters };
  const [own] = assessFaultTolerance(regions, [metadata]);
  const remedy = own?.hasAvoidableRisk ? remedyForMetadata(regions) : undefined;
  if (!own || remedy === undefined) return assessFaultTolerance(regions, [...namespaces, metadata]);
  return [{ ...own, remedy }, ...assessFaultTolerance(regions, namespaces)];
}

/** The same for namespaces that share a residency. With fewer than three regions in it, only zones can protect them. */
export function assessResident(
  regions: readonly Region[],
  namespaces: readonly PlacedNamespace[],
  residency: readonly string[],
): readonly FaultTolerance[] {
  const allowed = regions.map(({ name }) => name).filter((name) => residency.includes(name));
  const remedy =
    allowed.length >= 3
      ? `Place the namespace in three of ${allowed.join(', ')}, each with fewer than half of its replicas: meridian namespace create NAME --update --placement …`
      : `Its residency allows only ${allowed.join(' and ')}. Give it replicas in three zones there, and keep a backup there.`;
  return assessFaultTolerance(regions, namespaces, allowed.length).map((risk) => ({ ...risk, remedy }));
}

function remedyForMetadata(regions: readonly Region[]): string | undefined {
  if (regions.length < 2) return undefined;
  const { name, stores } = regions.reduce((one, other) => (other.stores.length > one.stores.length ? other : one));
  const total = regions.reduce((sum, region) => sum + region.stores.length, 0);
  const action = `${regions.length === 2 ? 'Add a store in a third region, and give' : 'Give'} ${name} fewer than half of the votes: ${BALANCE_COMMAND}`;
  return `While ${name} is down, you cannot revoke tokens, change namespaces or retire a store, because it has ${stores.length} of the ${total} stores. ${action}`;
}

/**
 * Warns about stores without a zone in a region whose other stores have zones. Nothing then keeps
 * their replicas apart from the other replicas.
 */
export function missingZoneWarnings(regions: readonly Region[]): readonly string[] {
  return regions.flatMap(({ name, stores }) => {
    const without = stores.filter(({ zone }) => zone === undefined).map((store) => store.name);
    if (without.length === 0 || without.length === stores.length) return [];
    return `${namesText(without, NAMES_MAX)} ${without.length === 1 ? 'has' : 'have'} no zone, unlike the other stores of ${name}`;
  });
}

/**
 * Builds a simplified placement table, without the cluster's hash function and its history of layout changes. Those
 * affect which keys a store has, but not whether some keys have all their replicas in one failure domain.
 */
function buildPlacementTable(regions: readonly Region[]): PlacementTable {
  const plain = regions.map(({ name: region, stores }) => ({
    name: region,
    nodes: [],
    stores: stores.map(({ name, zone }) => ({ name, zone, region, capacity: 1 })),
  }));
  return new PlacementTable({ regions: plain } as unknown as Layout, (text) =>
    createHash('sha256').update(text).digest().readBigUInt64BE(),
  );
}

/** All failure domains, from small to large: stores, zones, regions. */
function listFailureDomains(regions: readonly Region[]): readonly FailureDomain[] {
  const namesOf = (stores: Region['stores']): string[] => stores.map(({ name }) => name);
  const zones = regions.flatMap((region) =>
    [...Map.groupBy(region.stores, ({ zone }) => zone)].flatMap(([zone, stores]): FailureDomain[] =>
      zone === undefined ? [] : [{ kind: 'zone', name: `${region.name}/${zone}`, stores: namesOf(stores) }],
    ),
  );
  return [
    ...regions.flatMap(({ stores }) =>
      stores.map(({ name }): FailureDomain => ({ kind: 'store', name, stores: [name] })),
    ),
    ...zones,
    ...regions.map(({ name, stores }): FailureDomain => ({ kind: 'region', name, stores: namesOf(stores) })),
  ];
}

/** Returns an index into `HARMS`. Eventual writes need a majority in one region, or any replica in another region. */
function harmTo(replicas: readonly Replica[], domain: FailureDomain, isStrong: boolean): number {
  const lost = replicas.filter(({ store }) => domain.stores.includes(store));
  const left = replicas.length - lost.length;
  if (lost.length === 0) return 0;
  if (left === 0) return 3;
  if (left >= majoritySize(replicas.length)) return 0;
  if (!isStrong && replicas.some(({ region }) => region !== lost[0]?.region)) return 0;
  return lost.length >= majoritySize(replicas.length) ? 2 : 1;
}

/** The failure domains whose loss does harm. Omits a zone or region if a domain within it does the same harm. */
function criticalDomains(
  domains: readonly FailureDomain[],
  harmOf: (domain: FailureDomain) => number,
): readonly [FailureDomain, number][] {
  const critical: [FailureDomain, number][] = [];
  for (const domain of domains) {
    const harm = harmOf(domain);
    const isImplied = critical.some(
      ([part, partHarm]) => partHarm >= harm && part.stores.every((one) => domain.stores.includes(one)),
    );
    if (harm > 0 && !isImplied) critical.push([domain, harm]);
  }
  return critical;
}

function describeRisks(critical: readonly [FailureDomain, number][]): string {
  if (critical.length === 0) return 'it survives the loss of any one store, zone or region';
  const clauses = [...Map.groupBy(critical, ([{ kind }, harm]) => `${kind} ${harm}`).values()].map((group) => {
    const [{ kind }, harm] = group[0] as [FailureDomain, number];
    const names = group.map(([{ name }]) => name);
    const last = names.pop();
    return `losing the ${kind} ${names.length > 0 ? `${names.join(', ')} or ` : ''}${last} ${HARMS[harm]}`;
  });
  const isOnlyRegions = critical.every(([{ kind }]) => kind === 'region');
  return `${isOnlyRegions ? 'it survives the loss of any one store or zone, but ' : ''}${clauses.join('; ')}`;
}
