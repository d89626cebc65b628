import type { NodeName } from '@meridian/core/base/ids';
import { PauseWatch } from '../cluster/pause-watch.ts';
import { FLOW } from '../links/traffic.ts';
import { Deadline } from '../runtime/deadline.ts';
import { inBackground, sleep } from '../runtime/timing.ts';
import { gradeParts } from '../store/slow-parts.ts';
import type { NodeParts } from './connect-parts.ts';

/** How long a stopping node waits for its peers to receive its last writes and replies, and to redirect their requests. */
const FLUSH_MS = 1_000;

/** The lifecycle hooks of a part (a component of the node) that works in the background. */
export interface BackgroundTask {
  start?(): void;
  /** Called every `PING_MS`. */
  onTick?(): void;
  stop?(): void | Promise<void>;
}

/** The tasks of a node, in the order in which they start and tick. They stop in the opposite order. */
export function backgroundTasks(parts: NodeParts): readonly BackgroundTask[] {
  const { context, purge, identity } = parts;
  const { catalog, bootstrap, upgrade, requestLimits, log } = context;
  return [
    {
      start: () => {
        for (const id of catalog.dropped()) purge.start(id);
      },
      stop: () => purge.stop(),
    },
    { start: () => inBackground(log, 'removing leftover bytes', parts.leftoverBytes.remove()) },
    context.peers,
    context.links,
    context.absence,
    new PauseWatch(context.clock, context.peers.own.processor),
    { onTick: () => gradeParts(context) },
    parts.catalogWatch,
    parts.service.drops,
    parts.writeProbe,
    parts.damagedStore,
    parts.clockWatch,
    // The entries for `upgrade`, `identity` and `bootstrap` have no `start`, because `MeridianNode.start` starts those three itself, before
    // the transport.
    { onTick: () => upgrade.onTick() },
    ...(requestLimits ? [requestLimits] : []),
    parts.defaultNamespace,
    parts.layoutAgreement,
    parts.returnedStore,
    parts.layoutNews,
    parts.layoutConnections,
    parts.storeSteps,
    parts.layoutChanges,
    { onTick: () => identity.onTick() },
    parts.heartbeat,
    parts.claimReports,
    parts.expiryPromises,
    parts.sender,
    parts.receiver,
    { onTick: () => bootstrap.onTick() },
    context.calls,
    context.coverage,
    parts.chosenFlags,
    parts.notices,
    parts.unfinished,
    parts.traceSweep,
    parts.access,
    parts.grants,
    // Tasks stop from the bottom of this list up. The tasks below stop before this flush, because they would begin new work. The tasks
    // above stop after it, because they send the last writes and replies.
    { stop: () => flush(parts) },
    parts.localRequests,
    parts.watches,
    parts.channels,
    parts.heldLeases,
    parts.pendingComparisons,
    parts.backgroundCount,
    parts.removal,
    { start: () => parts.backups.startSchedules(), stop: () => parts.backups.stop() },
  ];
}

async function flush({ context, sender, chosenFlags, heartbeat }: NodeParts): Promise<void> {
  const { clock, calls, links, peers } = context;
  const deadline = new Deadline(clock, FLUSH_MS);
  chosenFlags.hurry();
  // The end of the main connection could overtake what is still on its way in the bulk lane.
  const isOwed = (node: NodeName): boolean =>
    links.queuedBytes(node) > 0 ||
    links.isSending(node, FLOW.answers) ||
    links.isSending(node, FLOW.channels) ||
    (sender.lagMs(node) ?? 0) > 0;
  const isAwaited = (): boolean =>
    !heartbeat.hasLeft ||
    calls.isWorking ||
    links.isArrivingFromAny(FLOW.requests) ||
    chosenFlags.count > 0 ||
    [...peers.all()].some(({ node }) => links.isUp(node) && isOwed(node));
  while (isAwaited() && !deadline.isOver) {
    await sleep(clock, 10);
  }
}
