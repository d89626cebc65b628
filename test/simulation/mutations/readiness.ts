import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';

export const READINESS_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'ready-while-cut-off': {
    rule: 'a node that is cut off from its region is not ready',
    edits: [
      {
        file: `${NODE}/cluster/cut-off.ts`,
        find: 'peersOnOtherSide.length > nodeCountOnThisSide',
        replacement: 'false',
      },
    ],
    foundBy: scenario('readiness', 'nodeLosesAllPeersAndComesBack'),
  },
  'ready-before-peers-connect': {
    rule: 'a rollout does not stop the next node before the restarted one has its peers',
    edits: [{ file: 'packages/core/src/cluster/node-status.ts', find: ' && !facts.isAwaitingPeers', replacement: '' }],
    foundBy: scenario('stale-addresses', 'rolloutKeepsStrongWrites'),
  },
  'removed-node-not-told': {
    rule: 'a node that was removed while it was down learns that from its peers',
    edits: [
      {
        file: `${NODE}/dispatch/peer-messages.ts`,
        find: 'message.isBootstrapped',
        replacement: 'false',
      },
    ],
    foundBy: scenario('restarted-nodes', 'removedNodesServeNothing'),
  },
  'removed-node-keeps-tokens': {
    rule: 'a node that has left accepts no token that the cluster can revoke',
    edits: [{ file: `${NODE}/node.ts`, find: 'closedAccess?.setApiTokensAndRoles(catalog.access);', replacement: '' }],
    foundBy: scenario('restarted-nodes', 'removedNodeDropsCreatedTokens'),
  },
  'old-tokens-accepted': {
    rule: 'a started node reads the tokens before it accepts one',
    edits: [{ file: `${NODE}/access/first-contact.ts`, find: 'while (peers.hasAnyHello', replacement: 'while (false' }],
    foundBy: scenario('restarted-nodes', 'tokenWasRevokedMeanwhile'),
  },
  'awaits-peers-forever': {
    rule: 'a peer that never connects holds up a rollout for a minute at most',
    edits: [{ file: `${NODE}/store/health/live-facts.ts`, find: '< PEER_WAIT_MS_MAX', replacement: '< Infinity' }],
    foundBy: scenario('stale-addresses', 'waitForPeersEnds'),
  },
  'yields-to-dead-nodes': {
    rule: 'a region that is cut off as a whole stays ready',
    edits: [{ file: `${NODE}/cluster/cut-off.ts`, find: '!hadGoneBefore(peers, peer)', replacement: 'true' }],
    foundBy: scenario('readiness', 'regionThatIsCutOffStaysReady'),
  },
  'ready-while-behind': {
    rule: 'a restarted node catches up before it is ready',
    edits: [{ file: `${NODE}/store/freshness/catch-up.ts`, find: 'applied >= backlog.to', replacement: 'true' }],
    foundBy: scenario('readiness', 'readyNodeHasCaughtUpUnderLoad'),
  },
  'missed-writes-of-dead-node': {
    rule: 'a node that was away serves what its region has written, even if the writer is down',
    edits: [{ file: `${NODE}/store/freshness/catch-up.ts`, find: 'this.#lacks(...claim)', replacement: 'false' }],
    foundBy: scenario('readiness', 'writerIsDownWhenNodeReturns'),
  },
  'listing-without-referrals': {
    rule: 'a listing does not go back in time while a neighbour catches up',
    edits: [{ file: `${NODE}/kv/listing/local-pages.ts`, find: 'catchUp.isBehind ?', replacement: 'false ?' }],
    foundBy: scenario('returning-listings', 'listingsNeverGoBackWhileNeighbourCatchesUp'),
  },
  'referring-page-without-tombstones': {
    rule: 'a listing omits a key that only the returned store knows to be deleted',
    edits: [{ file: `${NODE}/kv/listing/local-pages.ts`, find: "await read('all')", replacement: 'await read(kind)' }],
    foundBy: scenario('returning-listings', 'listingAtReturnedNodeShowsWritesFromBeforeAndAfter'),
  },
  'referrals-take-all-time': {
    rule: 'a listing does not depend on the stores that it is referred to',
    edits: [
      { file: `${NODE}/kv/listing/referred-pages.ts`, find: 'subDeadline(1 / 2,', replacement: 'subDeadline(1,' },
    ],
    foundBy: scenario('returning-listings', 'listingSucceedsIfOtherRegionDoesNotRespond'),
  },
  'fresh-without-majority': {
    rule: 'only a majority vouches for the watchers of a strong namespace',
    edits: [
      {
        file: `${NODE}/watch/majority-checks.ts`,
        find: 'findQuorumError(this.#context, { namespace }, stores)',
        replacement: 'undefined',
      },
    ],
    foundBy: scenario('watch-outages', 'watchersNodeIsInMinority'),
  },
  'departing-node-stays-ready': {
    rule: 'a node that a layout change removes is not ready before it rejects requests',
    edits: [
      {
        file: 'packages/core/src/cluster/node-status.ts',
        find: 'when: (facts) => facts.isDeparting',
        replacement: 'when: () => false',
      },
    ],
    foundBy: scenario('departures', 'departingNodeDrainsBeforeItRejects'),
  },
  'node-departs-while-keys-are-copied': {
    rule: 'a node that a layout change removes stays ready while keys are copied',
    edits: [
      {
        file: 'packages/core/src/cluster/placement/changing-placement.ts',
        find: "PHASE_RULES[this.phase].deciding !== 'before' && ",
        replacement: '',
      },
    ],
    foundBy: scenario('departures', 'departingNodeDrainsBeforeItRejects'),
  },
  'change-outruns-load-balancers': {
    rule: 'a layout change gives load balancers the stop delay to notice a departure',
    edits: [
      {
        file: 'packages/server/src/node/layout/layout.ts',
        find: 'timer.elapsedMsIn(epoch) < DEPARTURE_MS_MIN',
        replacement: 'false',
      },
    ],
    foundBy: scenario('departures', 'addedNodeDrainsAfterCancel'),
  },
  'watches-stay-at-departing-node': {
    rule: 'a departing node ends its watches',
    edits: [
      {
        file: 'packages/server/src/node/watch/departure.ts',
        find: 'this.#endWatches();',
        replacement: '',
      },
    ],
    foundBy: scenario('departures', 'watchersLeaveDepartingNode'),
  },
  'departing-node-ends-watches-again': {
    rule: 'a departing node serves the watchers that come back',
    edits: [
      {
        file: 'packages/server/src/node/watch/departure.ts',
        find: 'this.#endAtMs = Number.POSITIVE_INFINITY;',
        replacement: '',
      },
    ],
    foundBy: scenario('departures', 'watchersLeaveDepartingNode'),
  },
  'long-polls-stay-at-departing-node': {
    rule: 'a departing node ends its long polls',
    edits: [
      {
        file: 'packages/server/src/node/watch/departure.ts',
        find: 'this.#longPollEnds.add(end);',
        replacement: '',
      },
    ],
    foundBy: scenario('departures', 'longPollEndsAtDepartingNode'),
  },
};
