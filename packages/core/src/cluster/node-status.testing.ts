import { createNodeStatus, type NodeFacts, type NodeStatus } from './node-status.ts';

/** The facts of a node with which nothing is the matter. */
export const WELL: NodeFacts = {
  isStarting: false,
  isDraining: false,
  isDeparting: false,
  hasMetPeer: true,
  isAwaitingPeers: false,
  isOfOtherCluster: false,
  hasLeft: false,
  isFenced: false,
  isClusterFileDisputed: false,
  isUnknownToCluster: false,
  isRejectedWhileEmpty: false,
  isEmptyAndAlone: false,
  isRejected: false,
  isCutOff: false,
  isCatchingUp: false,
  isVerified: true,
  isNewIdOnDemand: false,
  isRefillStarting: false,
  isBootstrapped: true,
  isBootstrapLate: false,
  isCopyingData: false,
  isReplacingOldData: false,
  hasStandIn: false,
  hasCorruptFiles: false,
  hasLostKeys: false,
  isIncomplete: false,
  hasReadyPeerStore: false,
  hasUnacceptedLoss: false,
  store: 'answering',
  lastWrite: 'stored',
};

/** The status of a node that is well but for these facts. They are asked anew each time. */
export function statusWith(others: () => Partial<NodeFacts> = () => ({})): NodeStatus {
  return createNodeStatus(new Proxy(WELL, { get: (well, name: keyof NodeFacts) => others()[name] ?? well[name] }));
}
