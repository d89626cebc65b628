import { expect } from 'vitest';
import { WELL } from './node-status.testing.ts';
import { createNodeStatus, describeNodeState, type NodeFacts, type NodeStatus } from './node-status.ts';

type Flag = Exclude<keyof NodeFacts, 'store' | 'lastWrite'>;
/** Each flag doubles the time of the exhaustive test. These affect only readiness, and have simulator scenarios. */
const UNVARIED: readonly Flag[] = [
  'isAwaitingPeers',
  'isDeparting',
  'isRefillStarting',
  'isReplacingOldData',
  'hasReadyPeerStore',
];
export const FLAGS = (Object.keys(WELL) as Flag[]).filter(
  (name) => typeof WELL[name] === 'boolean' && !UNVARIED.includes(name),
);

const isInside = (is: NodeFacts): boolean =>
  !(
    is.isOfOtherCluster ||
    is.hasLeft ||
    is.isFenced ||
    is.isClusterFileDisputed ||
    is.isRejectedWhileEmpty ||
    is.isEmptyAndAlone ||
    is.isUnknownToCluster
  );
const isUsable = ({ store }: NodeFacts): boolean => store === 'answering' || store === 'stalled';
const isInTransit = (is: NodeFacts): boolean =>
  is.isStarting || is.isDraining || is.isRejected || is.isCutOff || is.isCatchingUp;

const LAWS = Object.entries<(status: NodeStatus, is: NodeFacts) => boolean>({
  'only a member answers clients, and it does so even if it is cut off': ({ mayRead, readRejectionReason }, is) =>
    mayRead === isInside(is) && mayRead === (readRejectionReason === undefined),
  'no sequence is given out or sent while the disk may be an older copy': ({ mayWrite, mayReplicate }, is) =>
    mayReplicate === is.isVerified && mayWrite === (is.isVerified && isInside(is)),
  'a store votes unless it may have forgotten something, or was given up': ({ mayVote, countsTowardQuorum }, is) =>
    mayVote ===
      (is.isBootstrapped && is.isVerified && !is.isFenced && !is.isOfOtherCluster && is.store !== 'mismatched') &&
    countsTowardQuorum === (mayVote && is.hasMetPeer),
  'a node is ready unless its clients would wait, fail, or fare better elsewhere': ({ isReady }, is) =>
    isReady ===
    (isInside(is) &&
      !isInTransit(is) &&
      !is.hasCorruptFiles &&
      (is.isVerified || is.isNewIdOnDemand) &&
      (is.isBootstrapped || is.isBootstrapLate) &&
      !(is.hasStandIn && (is.store === 'stalled' || is.store === 'unreachable'))),
  'a store that has its data is read even if it cannot write': ({ isStoreReadable }, is) =>
    isStoreReadable === (is.isBootstrapped && isUsable(is)),
  'a stalled store that nobody can replace still gets work': ({ acceptsPeerWork }, is) =>
    acceptsPeerWork === (is.store === 'stalled' ? !is.hasStandIn : isUsable(is)),
  'a store is unfit if it stalls or fails, and works if it is fit and can be reached': (status, is) =>
    status.isStoreReachable === isUsable(is) &&
    status.isStoreFitToCoordinate === (is.store !== 'stalled' && is.lastWrite === 'stored') &&
    status.isStoreWorking === (status.isStoreFitToCoordinate && status.isStoreReachable),
  'a failed write counts even if the store also stalls or does not answer': (status, is) =>
    status.isStoreWritable === (is.lastWrite === 'stored') && status.isStoreFull === (is.lastWrite === 'no-room'),
  'a node is serving just if all is well, and its state explains a refusal': (status, is) => {
    const { state, readRejectionReason } = status;
    const isWell =
      status.isReady &&
      status.mayVote &&
      status.isStoreWorking &&
      !status.isCorrupt &&
      !is.hasUnacceptedLoss &&
      !is.isIncomplete;
    return state === 'serving'
      ? isWell
      : !isWell && (readRejectionReason === undefined || readRejectionReason === describeNodeState(state));
  },
});

/** Checks the laws for all facts that differ from `WELL` in at most so many flags, and returns how many these are. */
export function checkAll(differencesMax: number): number {
  const facts = { ...WELL };
  const status = createNodeStatus(facts);
  let count = 0;
  const vary = (from: number, left: number): void => {
    count += 1;
    for (const [law, holds] of LAWS) if (!holds(status, facts)) expect.fail(`${law}: ${JSON.stringify(facts)}`);
    for (let at = from; at < FLAGS.length && left > 0; at++) {
      const flag = FLAGS[at] as Flag;
      facts[flag] = !WELL[flag];
      vary(at + 1, left - 1);
      facts[flag] = WELL[flag];
    }
  };
  for (const store of ['answering', 'unreachable', 'mismatched', 'stalled'] as const)
    for (const lastWrite of ['stored', 'no-room', 'failed'] as const) {
      Object.assign(facts, { store, lastWrite });
      // Two faults of the store at once are tried with few flags, which almost halves the time.
      vary(0, store === 'answering' || lastWrite === 'stored' ? differencesMax : 1);
    }
  return count;
}
