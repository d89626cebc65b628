import { storeNameOf } from '@meridian/core/base/ids';
import { awaitsFirstVoters } from '@meridian/core/cluster/definitions/first-voters';
import { type AbnormalState, describeNodeState } from '@meridian/core/cluster/node-status';
import type { NodeContext } from '../context.ts';
import { type Accusation, openAccusations } from '../losses/accusations.ts';
import { storesNamedInLosses } from '../losses/losses.ts';
import { findSlowComponents } from './slow-components.ts';

export type ProblemSources = Pick<
  NodeContext,
  | 'adapterProblems'
  | 'cacheProblem'
  | 'catalog'
  | 'clusterClock'
  | 'incompleteStores'
  | 'links'
  | 'localStore'
  | 'losses'
  | 'lostKeys'
  | 'membership'
  | 'metrics'
  | 'peers'
  | 'placement'
  | 'splitStore'
  | 'status'
  | 'store'
>;

/**
 * Lists this node's problems for operators, one phrase each. Peers receive the list and show it in their status too. It
 * therefore contains no paths and no values: anyone who may read the status of any node can read it.
 */
export function listNodeProblems(context: ProblemSources): readonly string[] {
  const { status, peers, clusterClock, metrics, adapterProblems } = context;
  // How far this node's clock is ahead of the cluster's: negative if it is behind, and 0 if the difference is small.
  const aheadMs = clusterClock.localClockSkewMs();
  const cacheProblem = context.cacheProblem?.();
  // A problem text, set if another server of the shared database is also a primary, with a different history.
  const otherPrimary = context.store.shared?.otherPrimary;
  const rejections = [...peers.all()].flatMap(({ node, rejection }) =>
    rejection ? [[node, rejection.reason] as const] : [],
  );
  const accusations = openAccusations(context);
  return [
    ...status.abnormalStates.map((state) => describeState(state, context)),
    ...accusations.map(describeAccusation),
    ...incompletePeers(context, accusations),
    ...(context.splitStore.problem ? [context.splitStore.problem] : []),
    ...(otherPrimary ? [otherPrimary] : []),
    ...context.membership.problems(),
    ...(status.isStoreReadable && awaitsFirstVoters(context.catalog.layout.latest, context.placement.layout.regions)
      ? ['the new cluster is still balancing its voters, which needs all stores; wait']
      : []),
    ...slowProblems(context),
    ...rejections.map(([node, reason]) => `it cannot connect to ${node}: ${reason}`),
    ...linkProblems(context),
    ...(aheadMs === 0
      ? []
      : [`its clock is ${formatDuration(aheadMs)} ${aheadMs > 0 ? 'ahead of' : 'behind'} the cluster's`]),
    ...(metrics.recordsCorruptRecently + metrics.filesCorrupt === 0
      ? []
      : ['its disk has returned corrupt data (other bytes than were written): replace it soon']),
    ...(cacheProblem ? [cacheProblem] : []),
    ...adapterProblems(),
  ];
}

/**
 * The text for one of this node's states. Two states are special:
 * - `incomplete`: the store has lost rows. Its text has the placeholder `STORE` for the store's name. A mismatch has
 *   a text of its own.
 * - `no-database`: the shared database is unusable. If it responds but must not be used, `rejection` says why.
 */
function describeState(state: AbnormalState, context: ProblemSources): string {
  if (state === 'incomplete' && context.status.hasMismatch) return describeMismatch(context);
  if (state === 'incomplete') return describeNodeState(state).replace('STORE', storeNameOf(context.store.id));
  const rejection = state === 'no-database' ? context.store.shared?.rejection : undefined;
  return rejection ?? describeNodeState(state, shortList(namesMentionedBy(state, context)));
}

/** The text is short, so that a ping has room for two long store names. */
function describeMismatch({ peers, store }: ProblemSources): string {
  const name = storeNameOf(store.id);
  const refill = peers.otherStores().length > 0 ? `run: meridian layout refill ${name} or, ` : '';
  return `its table "records" was emptied or restored alone, and is not used; ${refill}to go on with its rows: meridian layout keep-rows ${name}`;
}

/** The keys are not named, because not everyone who reads the status may know them. */
function describeAccusation({ accuser, accused, keys }: Accusation): string {
  const [here, there] = [storeNameOf(accuser), storeNameOf(accused)];
  return `its store has ${keys} or more keys that ${there} lacks; if they were deleted: meridian layout drop-restored ${here} or, if they were lost: meridian layout refill ${there}`;
}

/**
 * Lists the peers that are known to have lost rows (are *incomplete*), but do not report that themselves. They have not
 * been notified yet.
 */
function incompletePeers(
  { incompleteStores, peers }: ProblemSources,
  accusations: readonly Accusation[],
): readonly string[] {
  if (incompleteStores.ids().length === 0) return [];
  // A peer reports only one state, so `majority-lost` (a majority of some keys' replicas lost their data) may hide
  // `incomplete`. Such a peer is not listed, because after that loss this store may lack the rows as well.
  const mayKnowItIsIncomplete = (state: string | undefined): boolean =>
    state === 'incomplete' || state === 'majority-lost';
  return peers.otherStores().flatMap(([name]) => {
    const peer = peers.bestNodeOfStore(name);
    if (accusations.some(({ accused }) => accused === peer?.storeId)) return [];
    const isUnaware =
      peer && peers.isLive(peer) && incompleteStores.has(peer.storeId) && !mayKnowItIsIncomplete(peer.state);
    return isUnaware ? `it has rows that ${name} has lost; copy them back with: meridian layout refill ${name}` : [];
  });
}

function linkProblems({ links, peers }: ProblemSources): readonly string[] {
  const failingPeers = [...peers.all()].filter(({ node }) => links.healthOf(node).isFailing);
  return failingPeers.map(
    ({ node }) => `large messages do not get through its network link to ${node}: check the MTU and packet loss`,
  );
}

/** Formats a duration in the largest unit (s, min or h) that gives a value of at least two. */
function formatDuration(ms: number): string {
  const seconds = Math.round(Math.abs(ms) / 1_000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7_200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`;
}

/** How many names one problem lists. The limit is low because problems are sent with every ping. */
const NAMES_MAX = 3;

function shortList(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return names.slice(0, NAMES_MAX).join(', ') + more;
}

/**
 * The names that the text for a state mentions:
 * - `other-cluster` (the store belongs to another cluster): the clusters.
 * - `damaged`: the store's corrupt files.
 * - `keys-lost` (no other replica has some lost keys): the corrupt files, as recorded by the recovery (`salvage`).
 * - `majority-lost`: the stores that lost their data, unless an operator has accepted the loss.
 */
function namesMentionedBy(
  state: AbnormalState,
  { store, lostKeys, losses, membership }: ProblemSources,
): readonly string[] {
  if (state === 'other-cluster') return [membership.describeClusterMismatch()];
  if (state === 'damaged') return store.corruptFiles ?? [];
  if (state === 'keys-lost') return lostKeys.salvage?.files ?? [];
  return state === 'majority-lost' ? storesNamedInLosses(losses.unaccepted) : [];
}

function slowProblems(context: ProblemSources): readonly string[] {
  const { disk, node, links } = findSlowComponents(context);
  const part = context.store.shared ? 'database' : 'disk';
  return [
    ...(disk && context.status.isStoreWorking ? [`its ${part} is much slower than those of the other stores`] : []),
    ...(node ? ['it responds slowly or intermittently: its CPU is overloaded, or its network is unstable'] : []),
    ...links.map((peer) => `its link to ${peer} is unsteady: it loses packets, or keeps disconnecting`),
  ];
}
