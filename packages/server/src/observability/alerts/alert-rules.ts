import { regionsOf } from '@meridian/core/cluster/placement/by-distance';
import type { ObservedMetrics } from './metric-samples.ts';

/**
 * One alert rule. `deploy/monitoring/rules.yaml` has the same rules for Prometheus, and
 * `docs/operations/alerts.md` says how to respond. `test/docs` checks that they match.
 */
export interface AlertRule {
  readonly name: string;
  /** `page` should wake somebody; `ticket` can wait until morning. */
  readonly severity: 'page' | 'ticket';
  /** How long the condition must hold before the alert fires. */
  readonly forMs: number;
  /** The kind of subject that the alert concerns, such as `node`. */
  readonly label: string;
  /** The message, with `{}` as the placeholder for the subject. */
  readonly summary: string;
  /** Which nodes must see the condition: all nodes of a region, or all nodes. If unset, one node is enough. */
  readonly mustBeSeenBy?: 'region' | 'all';
  /** Returns the subjects for which the condition currently holds, as seen by this node. */
  readonly findSubjects: (now: ObservedMetrics) => readonly string[];
}

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

/** Builds `findSubjects` for rules that concern the node itself. */
const thisNodeIf =
  (isTrue: (now: ObservedMetrics) => boolean): AlertRule['findSubjects'] =>
  (now) =>
    isTrue(now) ? [now.self.node] : [];

export const ALERT_RULES: readonly AlertRule[] = [
  {
    name: 'MeridianRequestsFail',
    severity: 'page',
    forMs: 2 * MINUTE,
    label: 'region',
    summary: '{}: more than 1% of the requests fail',
    findSubjects: ({ requests, self }) =>
      requests.failedShare > 0.01 && requests.rejectedPerSecond > 0.1 ? [self.region] : [],
  },
  {
    name: 'MeridianTakesNoWrites',
    severity: 'page',
    forMs: MINUTE,
    label: 'node',
    summary: '{} rejects writes: its disk is full, failing or stalled, or its database does not respond',
    findSubjects: thisNodeIf(({ node }) => !node.isWritable),
  },
  {
    name: 'MeridianStoreDamaged',
    severity: 'page',
    forMs: MINUTE,
    label: 'node',
    summary: '{} rejects requests, because corrupt files held data that no other store has',
    findSubjects: thisNodeIf(({ node }) => node.isCorrupt),
  },
  {
    name: 'MeridianStoreIncomplete',
    severity: 'page',
    forMs: MINUTE,
    label: 'node',
    summary: 'The store of {} has lost rows that other replicas still have',
    findSubjects: thisNodeIf(({ node }) => node.isIncomplete),
  },
  {
    name: 'MeridianMajorityLost',
    severity: 'page',
    forMs: MINUTE,
    label: 'node',
    summary: '{} reports that a majority of replicas lost their data, so acknowledged writes may be lost',
    // A data loss is *open* until an operator has accepted it.
    findSubjects: thisNodeIf(({ node }) => node.openLosses > 0),
  },
  {
    name: 'MeridianRegionAway',
    severity: 'page',
    forMs: 5 * MINUTE,
    label: 'peer_region',
    summary: '{} cannot be reached from another region',
    mustBeSeenBy: 'region',
    findSubjects: unreachableRegions,
  },
  {
    name: 'MeridianLinkFailing',
    severity: 'page',
    forMs: 5 * MINUTE,
    label: 'peer_region',
    summary: 'large messages do not get through a network link to {}: check the MTU and packet loss',
    findSubjects: ({ node: { peers } }) => regionsOf(peers.filter(({ link }) => link.isFailing)),
  },
  {
    name: 'MeridianDiskFullSoon',
    severity: 'page',
    forMs: 15 * MINUTE,
    label: 'node',
    summary: 'the disk of {} will soon be full',
    findSubjects: thisNodeIf(({ isDiskFullSoon }) => isDiskFullSoon),
  },
  {
    name: 'MeridianBackupTooOld',
    severity: 'page',
    forMs: HOUR,
    label: 'target',
    summary: 'the backup {} has received nothing from a store for six hours',
    // Manual backups have URLs as targets. Only targets in the cluster file have names.
    findSubjects: ({ node: { backups } }) =>
      backups
        .filter(
          ({ target, ageSeconds }) => !/[:/]/.test(target) && (ageSeconds === null || 1_000 * ageSeconds > 6 * HOUR),
        )
        .map(({ target }) => target),
  },
  {
    name: 'MeridianNotMonitored',
    severity: 'page',
    forMs: 5 * MINUTE,
    label: 'node',
    summary: '{} does not respond to the other nodes',
    mustBeSeenBy: 'all',
    // If the whole region is unreachable, a single alert (`MeridianRegionAway`) reports that.
    findSubjects: (now) =>
      now.node.peers
        .filter(({ reachable, region }) => !reachable && !unreachableRegions(now).includes(region))
        .map(({ node }) => node),
  },
  {
    name: 'MeridianRegionBehind',
    severity: 'ticket',
    forMs: 10 * MINUTE,
    label: 'peer',
    summary: 'replication to {} is more than a minute behind',
    findSubjects: ({ node: { peers } }) =>
      peers.filter(({ reachable, lagMs }) => reachable && (lagMs ?? 0) > MINUTE).map(({ node }) => node),
  },
  {
    name: 'MeridianLinkFull',
    severity: 'ticket',
    forMs: 15 * MINUTE,
    label: 'peer_region',
    summary: 'a network link to {} is saturated',
    findSubjects: ({ node: { peers } }) => regionsOf(peers.filter(({ link }) => link.fullForMs > 0)),
  },
  {
    name: 'MeridianLinkDetoured',
    severity: 'ticket',
    forMs: 5 * MINUTE,
    label: 'peer_region',
    summary: 'a link to {} is down, and a third node carries its traffic',
    findSubjects: ({ node: { peers } }) => regionsOf(peers.filter(({ link }) => link.via !== null)),
  },
  {
    name: 'MeridianDiskSlow',
    severity: 'ticket',
    forMs: 5 * MINUTE,
    label: 'node',
    summary: 'the disk or database of {} is much slower than the others',
    findSubjects: thisNodeIf(({ node }) => node.slow.disk),
  },
  {
    name: 'MeridianNodeSlow',
    severity: 'ticket',
    forMs: 5 * MINUTE,
    label: 'node',
    summary: '{} responds slowly: its CPU is overloaded, or its network is unstable',
    findSubjects: thisNodeIf(({ node }) => node.slow.node),
  },
  {
    name: 'MeridianLinkUnsteady',
    severity: 'ticket',
    forMs: 5 * MINUTE,
    label: 'peer',
    summary: 'a link to {} loses packets, or keeps disconnecting',
    findSubjects: ({ node }) => node.slow.links,
  },
  {
    name: 'MeridianClockOff',
    severity: 'ticket',
    forMs: 10 * MINUTE,
    label: 'node',
    summary: 'the clock of {} is out of sync with the other nodes: check NTP',
    // The offset from the cluster's median clock, reported as 0 if it is within a second.
    findSubjects: thisNodeIf(({ node }) => node.clockAheadMs !== 0),
  },
  {
    name: 'MeridianCertificateExpires',
    severity: 'ticket',
    forMs: HOUR,
    label: 'node',
    summary: 'a certificate of {} expires within two weeks',
    findSubjects: thisNodeIf(({ certificateExpiresAtMs, wallMs }) => certificateExpiresAtMs - wallMs < 14 * DAY),
  },
  {
    name: 'MeridianTokenExpires',
    severity: 'ticket',
    forMs: HOUR,
    label: 'token',
    summary: 'the token {} expires within two weeks',
    // `tokenExpiries` lists only tokens that are still valid.
    findSubjects: ({ tokenExpiries = [], wallMs }) => [
      ...new Set(tokenExpiries.filter(({ expiresAtMs }) => expiresAtMs - wallMs < 14 * DAY).map(({ name }) => name)),
    ],
  },
  {
    name: 'MeridianQuotaNearlyUsed',
    severity: 'ticket',
    forMs: 15 * MINUTE,
    label: 'namespace',
    summary: '{} uses more than 80% of its quota',
    findSubjects: ({ node: { quotas } }) =>
      quotas.filter(({ bytes, quotaBytes }) => bytes / quotaBytes > 0.8).map(({ name }) => name),
  },
  {
    name: 'MeridianBackupLate',
    severity: 'ticket',
    forMs: 0,
    label: 'target',
    summary: 'the scheduled backup of a store to {} is overdue',
    findSubjects: ({ node }) => node.lateBackups,
  },
  {
    name: 'MeridianNamespaceNotBackedUp',
    severity: 'ticket',
    forMs: 15 * MINUTE,
    label: 'namespace',
    summary: 'no backup includes the namespace {}',
    findSubjects: ({ node }) => node.namespacesWithoutBackup,
  },
  {
    name: 'MeridianRemovalHeldUp',
    severity: 'ticket',
    forMs: 5 * MINUTE,
    label: 'store',
    summary: 'deleted data cannot be removed from disk until the store {} is back',
    findSubjects: ({ node: { removal }, wallMs }) =>
      removal.waitingFor.filter(({ sinceMs }) => wallMs - sinceMs > 6 * HOUR).map(({ store }) => store),
  },
  {
    name: 'MeridianRemovalBehind',
    severity: 'ticket',
    forMs: 15 * MINUTE,
    label: 'node',
    summary: '{} falls behind in removing deleted and expired keys',
    findSubjects: thisNodeIf(({ node }) => node.removal.lagMs > 5 * MINUTE),
  },
  {
    name: 'MeridianJobBehind',
    severity: 'ticket',
    forMs: 15 * MINUTE,
    label: 'node',
    summary: 'a background job of {} keeps failing, or falls behind',
    findSubjects: thisNodeIf(({ node }) => node.jobs().some(({ isBehind }) => isBehind)),
  },
  {
    name: 'MeridianStoreNotFilled',
    severity: 'ticket',
    forMs: 2 * HOUR,
    label: 'node',
    summary: 'the store of {} has not finished copying data from its peers, and does not count towards quorums',
    // *Filled* means bootstrapped.
    findSubjects: thisNodeIf(({ node }) => !node.isFilled),
  },
  {
    name: 'MeridianDiskDamagesData',
    severity: 'ticket',
    forMs: 0,
    label: 'node',
    summary: 'the disk of {} has returned corrupt data',
    findSubjects: thisNodeIf(({ node, hasRisen }) => node.filesCorrupt > 0 || hasRisen('recordsCorrupt', HOUR)),
  },
  {
    name: 'MeridianSecretRefused',
    severity: 'ticket',
    forMs: 5 * MINUTE,
    label: 'node',
    summary: '{} rejects peer connections that use a wrong cluster secret: its log has their addresses',
    findSubjects: thisNodeIf(({ hasRisen }) => hasRisen('secretsRejected', 15 * MINUTE)),
  },
  {
    name: 'MeridianBug',
    severity: 'ticket',
    forMs: 0,
    label: 'node',
    summary: '{} failed to serve a request: its log says why',
    findSubjects: thisNodeIf(({ hasRisen }) => hasRisen('internalErrors', 15 * MINUTE)),
  },
];

function unreachableRegions({ node: { peers }, self }: ObservedMetrics): readonly string[] {
  const regions = Map.groupBy(peers, ({ region }) => region);
  regions.delete(self.region);
  return [...regions].filter(([, nodes]) => nodes.every(({ reachable }) => !reachable)).map(([region]) => region);
}
