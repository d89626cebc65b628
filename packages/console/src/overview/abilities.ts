// Determines which kinds of request still work while some stores are unavailable.

import { isWithoutStore } from '@meridian/client/reports/attention';
import type { NamespaceInfo, RegionStatus } from '@meridian/client/types';
import { listText } from './summary.ts';

/** Whether a kind of request works for all keys, for some keys, or for none. */
type State = 'works' | 'partly' | 'fails';

export interface Ability {
  readonly state: State;
  readonly text: string;
}

/** The stores of one region, and how many of them hold each key of a namespace. */
interface RegionStores {
  readonly isHere: boolean;
  readonly stores: number;
  /** How many of the stores are usable from the node that the console is connected to. */
  readonly usable: number;
  readonly replicas: number;
}

/**
 * Determines which kinds of request can reach enough replicas from a node in the region `here`, given the
 * placement of each namespace. The result is empty while that node can use all stores.
 */
export function abilitiesOf(
  regions: readonly RegionStatus[],
  namespaces: readonly NamespaceInfo[],
  here: string,
): readonly Ability[] {
  const counted = regions.map(({ name, nodes }) => ({
    name,
    isHere: name === here,
    stores: new Set(nodes.map(({ store }) => store)).size,
    usable: new Set(nodes.filter((node) => node.reachable && !isWithoutStore(node)).map(({ store }) => store)).size,
  }));
  if (counted.every(({ stores, usable }) => usable === stores)) return [];
  const sharesOf = ({ placement = 'all' }: NamespaceInfo): readonly RegionStores[] =>
    counted.map((region) => {
      const wanted = placement === 'all' ? 1 : (new Map(Object.entries(placement)).get(region.name) ?? 0);
      return { ...region, replicas: Math.min(wanted, region.stores) };
    });
  const outcomeOf = (among: readonly NamespaceInfo[], stateOf: (shares: readonly RegionStores[]) => State): Ability =>
    outcomeBy(Map.groupBy(among, (namespace) => stateOf(sharesOf(namespace))));
  const eventual = namespaces.filter(({ mode }) => mode !== 'strong');
  const [reads, writes] = [outcomeOf(eventual, stateOfReads), outcomeOf(eventual, stateOfWrites)];
  const ofEventual =
    reads.text === writes.text
      ? [withSubject('Eventual reads and writes', reads)]
      : [withSubject('Eventual reads', reads), withSubject('Eventual writes', writes)];
  const ofQuorums = withSubject('Quorum and strong requests', outcomeOf(namespaces, stateOfQuorums));
  return [...(eventual.length > 0 ? ofEventual : []), ...(namespaces.length > 0 ? [ofQuorums] : [])];
}

function withSubject(subject: string, { state, text }: Ability): Ability {
  return { state, text: `${subject} ${text}.` };
}

/** Summarizes the states of the namespaces in a text such as "work, but fail in the namespace x". `withSubject` adds the subject. */
function outcomeBy(byState: ReadonlyMap<State, readonly NamespaceInfo[]>): Ability {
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

/** Whether all, some or no keys have `needed` usable replicas. In the worst case, a key has its replicas on the unusable stores. */
function stateWith(needed: number, shares: readonly RegionStores[]): State {
  const fewest = sumOf(shares, ({ stores, usable, replicas }) => Math.max(0, replicas - (stores - usable)));
  const most = sumOf(shares, ({ usable, replicas }) => Math.min(replicas, usable));
  if (fewest >= needed) return 'works';
  return most >= needed ? 'partly' : 'fails';
}

function stateOfReads(shares: readonly RegionStores[]): State {
  return stateWith(1, shares);
}

function stateOfQuorums(shares: readonly RegionStores[]): State {
  return stateWith(Math.floor(sumOf(shares, ({ replicas }) => replicas) / 2) + 1, shares);
}

/** A write needs a majority of the replicas in its own region. It goes to another region only if none of these replicas is usable. */
function stateOfWrites(shares: readonly RegionStores[]): State {
  const own = shares.find(({ isHere }) => isHere);
  if (!own || own.replicas < 2 || own.usable === 0) return stateOfReads(shares);
  const state = stateOfQuorums([own]);
  return state === 'fails' && own.stores - own.usable >= own.replicas ? 'partly' : state;
}

function sumOf(shares: readonly RegionStores[], count: (share: RegionStores) => number): number {
  return shares.reduce((sum, share) => sum + count(share), 0);
}
