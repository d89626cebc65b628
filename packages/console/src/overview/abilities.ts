// Determines which kinds of request still work while some stores are unavailable, as sentences for the console's
// overview, such as "Quorum and strong requests fail."

import type { NamespaceInfo, RegionStatus } from '@meridian/client/api/types';
import { isWithoutStore } from '@meridian/client/reports/attention';
import { listText } from './summary.ts';

/** Whether a kind of request works for all keys, for some keys, or for none. */
type State = 'works' | 'partly' | 'fails';

export interface RequestAvailability {
  readonly state: State;
  readonly text: string;
}

/** The stores of one region, and how many of them hold each key of a namespace. */
interface RegionStores {
  /** Whether this is the region of the node that the console is connected to. */
  readonly isLocal: boolean;
  readonly stores: number;
  /** How many of the stores are usable from the node that the console is connected to. */
  readonly usable: number;
  readonly replicas: number;
}

/**
 * Determines which kinds of request can reach enough replicas from a node in the region `here`, given the
 * placement of each namespace. The result is empty while that node can use all stores.
 */
export function assessAvailability(
  regions: readonly RegionStatus[],
  namespaces: readonly NamespaceInfo[],
  here: string,
): readonly RequestAvailability[] {
  const storeCounts = regions.map(({ name, nodes }) => ({
    name,
    isLocal: name === here,
    stores: new Set(nodes.map(({ store }) => store)).size,
    usable: new Set(nodes.filter((node) => node.reachable && !isWithoutStore(node)).map(({ store }) => store)).size,
  }));
  if (storeCounts.every(({ stores, usable }) => usable === stores)) return [];
  const storesPerRegionOf = ({ placement = 'all' }: NamespaceInfo): readonly RegionStores[] =>
    storeCounts.map((region) => {
      const wantedReplicas = placement === 'all' ? 1 : (new Map(Object.entries(placement)).get(region.name) ?? 0);
      return { ...region, replicas: Math.min(wantedReplicas, region.stores) };
    });
  const assessNamespaces = (
    affectedNamespaces: readonly NamespaceInfo[],
    stateOf: (perRegion: readonly RegionStores[]) => State,
  ): RequestAvailability =>
    summarizeStates(Map.groupBy(affectedNamespaces, (namespace) => stateOf(storesPerRegionOf(namespace))));
  const eventual = namespaces.filter(({ mode }) => mode !== 'strong');
  const [reads, writes] = [assessNamespaces(eventual, stateOfReads), assessNamespaces(eventual, stateOfWrites)];
  const eventualAbilities =
    reads.text === writes.text
      ? [withSubject('Eventual reads and writes', reads)]
      : [withSubject('Eventual reads', reads), withSubject('Eventual writes', writes)];
  const quorumAbility = withSubject('Quorum and strong requests', assessNamespaces(namespaces, stateOfQuorums));
  return [...(eventual.length > 0 ? eventualAbilities : []), ...(namespaces.length > 0 ? [quorumAbility] : [])];
}

function withSubject(subject: string, { state, text }: RequestAvailability): RequestAvailability {
  return { state, text: `${subject} ${text}.` };
}

/** Summarizes the states of the namespaces in a text such as "work, but fail in the namespace x". `withSubject` adds the subject. */
function summarizeStates(byState: ReadonlyMap<State, readonly NamespaceInfo[]>): RequestAvailability {
  const where = (state: State): string => {
    const names = (byState.get(state) ?? []).map(({ name }) => name);
    return byState.size === 1 ? '' : ` in the ${names.length === 1 ? 'namespace' : 'namespaces'} ${listText(names)}`;
  };
  const failures = [
    ...(byState.has('fails') ? [`fail${where('fails')}`] : []),
    ...(byState.has('partly') ? [`may fail for some keys${where('partly')}`] : []),
  ].join(', and ');
  if (failures === '') return { state: 'works', text: 'work' };
  if (byState.has('works')) return { state: 'partly', text: `work, but ${failures}` };
  return { state: byState.has('partly') ? 'partly' : 'fails', text: failures };
}

/**
 * Whether all, some or no keys have `needed` usable replicas. With 3 stores, 1 of them down, and 2 replicas per key, a
 * key has 1 usable replica in the worst case (`fewest`), and 2 in the best (`most`).
 */
function stateForReplicaCount(needed: number, perRegion: readonly RegionStores[]): State {
  const fewest = sumOf(perRegion, ({ stores, usable, replicas }) => Math.max(0, replicas - (stores - usable)));
  const most = sumOf(perRegion, ({ usable, replicas }) => Math.min(replicas, usable));
  if (fewest >= needed) return 'works';
  return most >= needed ? 'partly' : 'fails';
}

function stateOfReads(perRegion: readonly RegionStores[]): State {
  return stateForReplicaCount(1, perRegion);
}

function stateOfQuorums(perRegion: readonly RegionStores[]): State {
  return stateForReplicaCount(Math.floor(sumOf(perRegion, ({ replicas }) => replicas) / 2) + 1, perRegion);
}

/**
 * An eventual write needs a majority of the key's replicas in the local region. If none of them is usable, the write
 * is forwarded to another region instead. So even if no key has a local majority, some keys may still be writable.
 */
function stateOfWrites(perRegion: readonly RegionStores[]): State {
  const localRegion = perRegion.find(({ isLocal }) => isLocal);
  if (!localRegion || localRegion.replicas < 2 || localRegion.usable === 0) return stateOfReads(perRegion);
  const state = stateOfQuorums([localRegion]);
  return state === 'fails' && localRegion.stores - localRegion.usable >= localRegion.replicas ? 'partly' : state;
}

function sumOf(perRegion: readonly RegionStores[], count: (region: RegionStores) => number): number {
  return perRegion.reduce((sum, region) => sum + count(region), 0);
}
