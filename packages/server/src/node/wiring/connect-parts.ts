import { Calls } from '../cluster/calls.ts';
import { ClockWatch } from '../cluster/clock-watch.ts';
import { CurrentPlacement } from '../cluster/current-placement.ts';
import type { Unstreamed } from '../cluster/peer.ts';
import { PeerCalls } from '../dispatch/peer-calls.ts';
import { PeerMessages } from '../dispatch/peer-messages.ts';
import { AbsentRecords } from '../eventual/absent-records.ts';
import { definesStranded } from '../layout/stranded-namespaces.ts';
import { Links } from '../links/links.ts';
import { noteLostMajority } from '../repair/lost-majority.ts';
import { LINK_LIMITS } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import type { JobStatus } from '../service/jobs.ts';
import { WriteGate } from '../store/write-gate.ts';
import { buildStrong } from '../strong/strong.ts';
import { buildContext } from './context.ts';
import { connectLayout } from './layout.ts';
import type { NodeOptions } from './node-options.ts';
import { connectService } from './service.ts';
import { connectStreams } from './streams.ts';
import { connectUpkeep } from './upkeep.ts';

/**
 * Builds the parts (components) of a node and wires them together. No part does anything before `MeridianNode.start`, so a callback here
 * may refer to a part that is built further down.
 */
export function connectParts(options: NodeOptions, jobs: () => readonly JobStatus[]) {
  const { transport, clock, random, log } = options;
  const placement = new CurrentPlacement(options.placement, options.hashes.text);
  const gate = new WriteGate();
  const links: Links = new Links({
    transport,
    clock,
    log,
    codec: options.messageCodec,
    limits: { ...LINK_LIMITS, ...options.linkLimits },
    isFar: (node) => placement.node(node)?.region !== options.region,
  });
  const sleeps = new Sleeps(clock);
  const calls = new Calls(
    links,
    clock,
    sleeps,
    random.uint32() * 2 ** 16,
    (...call) => peerCalls.onCall(...call),
    () => context.catalog.layout.epoch,
  );
  const adapterProblems = () => [...(options.adapterProblems?.() ?? []), ...upkeep.backups.checks.problems()];
  const context = buildContext({ ...options, placement, adapterProblems }, { links, calls, sleeps }, gate, {
    addChosen: (key, state) => strong.chosenFlags.withChosen(key, state),
    onOwnWriteMissing: (sequence) => streams.identity.takeNewIdIfBehind(sequence),
    onDamaged: (key) => upkeep.damagedRecords.onDamaged(key),
    hasMetOthers: (): boolean => streams.identity.hasMetOthers,
    mayLack: (key) => layout.arrivals.mayLack(key),
    hasPendingComparisons: () => upkeep.pendingComparisons.hasAny,
    unstreamed: (): Unstreamed => ({
      records: upkeep.pendingComparisons.hasAny || answering.recordImport.isSpreading,
      registers: strong.learner.isOverdue,
    }),
    inheritedClaims: () => streams.receiver.inheritedClaims(),
    noteLosses: (): Promise<void> => noteLostMajority(context),
    removeAbsent: (heldData, mayLack) => upkeep.removeAbsent(heldData, mayLack),
  });
  const strong = buildStrong(context, {
    random,
    mayAccept: (key, value) => {
      const { isChanging, latest } = context.catalog.layout;
      return !isChanging || !latest?.running || !definesStranded(key, value, latest.running);
    },
  });
  const absentRecords = new AbsentRecords(context);
  const streams = connectStreams(context, options, gate, strong.knownStores, (...replaced) =>
    upkeep.pendingComparisons.onStoreReplaced(...replaced),
  );
  const layout = connectLayout(context, options, streams, strong, absentRecords);
  const upkeep = connectUpkeep(context, options, streams, strong, absentRecords, layout);
  const answering = connectService(context, options, streams, strong, absentRecords, layout, upkeep, jobs);
  const parts = { ...streams, strong, absentRecords, ...layout, ...upkeep, ...answering };
  const peerCalls = new PeerCalls(context, { ...parts, status: answering.service.status });
  const peerMessages = new PeerMessages(context, parts);
  context.catalog.onLayoutChange = (running) => {
    const { catalog, bootstrap, storeChunks, peers, self } = context;
    placement.follow(running);
    catalog.placeBy(placement.change);
    bootstrap.followRunning();
    storeChunks.onLayoutChange();
    strong.proposer.onLayoutChange();
    if (context.lifecycle.isStarted)
      parts.sender.onJoined(placement.allStores().flatMap(({ name }) => (peers.ofStore(name) ? [] : name)));
    const nodes = placement.layout.regions.flatMap((region) => region.nodes);
    const gone = peers.follow(nodes, self.node);
    parts.layoutConnections.follow(running);
    peerMessages.onPeersChange(gone);
  };
  return { ...parts, context, clockWatch: new ClockWatch(context), peerMessages };
}

/** All parts of a node. */
export type NodeParts = ReturnType<typeof connectParts>;
