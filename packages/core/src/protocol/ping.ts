// The heartbeat, which describes the sender and its store.
//
// A ping must arrive even if one of its reports is too large. So the sender clamps the lists that can outgrow their
// limit, and both ends log and skip a malformed extra field. A message has room for `EXTRAS_MAX` extra fields, so those
// that are only shown to operators come last.

import { INCOMPLETE_IDS_MAX } from './calls/repair.ts';
import {
  clampedList,
  clampedText,
  entry,
  flag,
  list,
  nullable,
  struct,
  text,
  type ValueOf,
  wholeNumber,
} from './codec.ts';
import { extra, extraFlag, extraList, extraNumber, message } from './declaration.ts';
import {
  namespaceIds,
  nodeName,
  reportedNamespaceId,
  STORES_MAX,
  sequence,
  storeId,
  storeNames,
  timeline,
  unusedTimeline,
  vectorEntries,
} from './fields.ts';

const REPORTED_MAX = 10_000;
export const SENT_ALERTS_MAX = 200;

/** Phrases without a subject, which are shown to operators after the node's name. */
const problems = clampedList(clampedText(300), 20);

const versions = struct({
  program: text(64),
  // The protocol version of the program that created the sender's store.
  madeBy: wholeNumber,
  // The protocol version that a program needs to open that store.
  needed: wholeNumber,
});
export type AnnouncedVersions = ValueOf<typeof versions>;

/** Each client's rate-limit usage, expressed as the milliseconds that its token bucket needs to refill. */
const usage = struct({
  byAddress: clampedList(entry(text(64), wholeNumber), REPORTED_MAX),
  byName: clampedList(entry(text(16_384), wholeNumber), REPORTED_MAX),
});
export type ReportedUsage = ValueOf<typeof usage>;

const namespaceBytes = clampedList(entry(reportedNamespaceId, wholeNumber), REPORTED_MAX);
export type ReportedNamespaces = ValueOf<typeof namespaceBytes>;

/** The namespaces in which key creation is throttled, and how many more keys a node may create in them. */
const throttle = struct({ namespaces: clampedList(reportedNamespaceId, REPORTED_MAX), moreKeys: wholeNumber });
export type AnnouncedThrottle = ValueOf<typeof throttle>;

const ALERT_FIELDS = { name: text(64), subject: clampedText(300), sinceMs: wholeNumber };
const alerts = struct({
  cannotReachReceivers: flag,
  alerts: clampedList(struct(ALERT_FIELDS), SENT_ALERTS_MAX),
  // The last notification of each alert.
  notifications: clampedList(
    struct({ ...ALERT_FIELDS, atMs: wholeNumber, isResolved: flag, seenAtMs: wholeNumber }),
    SENT_ALERTS_MAX,
  ),
});
export type AnnouncedAlerts = ValueOf<typeof alerts>;

/** Per link: how long it has been saturated (0 if it is not), and the node that relays it, if any. */
const troubledLinks = clampedList(struct({ to: nodeName, fullForSeconds: wholeNumber, via: nullable(nodeName) }), 100);
export type AnnouncedLinks = ValueOf<typeof troubledLinks>;

const rollback = struct({
  // Whether the disk is known to have been rolled back.
  isProven: flag,
  // For each former id of the store, the sequence up to which the disk has its writes.
  held: vectorEntries,
});
export type AnnouncedRollback = ValueOf<typeof rollback>;

/** A `Loss` without its `isRollback`. */
const loss = struct({
  stores: storeNames,
  namespaces: namespaceIds,
  mark: wholeNumber,
  placedBy: wholeNumber,
  shutOut: list(storeId, 100_000),
});

export const ping = message(4, {
  wallMs: wholeNumber,
  storeId,
  sequence,
  isBootstrapped: flag,
  // All claims of the sender's store, unless `claimUpdate` builds on an earlier ping.
  claims: vectorEntries,
  // A hash of the namespaces that the sender knows.
  catalogHash: wholeNumber,
  // Whether its store is responding.
  isServing: flag,

  // A `ClaimUpdate`, which keeps pings small.
  claimUpdate: extra(
    12,
    struct({ number: wholeNumber, since: wholeNumber, changes: list(wholeNumber, 2 * STORES_MAX) }),
  ),
  // The writes of gone store ids that the sender's dead rows have, beyond its claims.
  unclaimedWrites: extraList(171, vectorEntries),
  // The sequence up to which every store has persisted all writes of the sender's store that it replicates.
  deliveredUpTo: extra(96, sequence),
  // Whether other stores may lack records, or registers, that no replication stream will bring them, as during an import.
  unstreamed: extra(25, struct({ records: flag, registers: flag }), ({ records, registers }) => !records && !registers),
  // How many `chosen` messages the sender has sent on this connection. The count reveals a lost one.
  notices: extraNumber(81),
  // The sender has recently failed to notify a replica that a register's value was chosen.
  hasUnsentNotices: extraFlag(18),
  // The sender's store promises never to extend the TTL of a value that had expired by this time (`ExpiryPromise`).
  expiryPromiseMs: extra(19, wholeNumber),
  monotonicMs: extra(44, wholeNumber),

  versions: extra(1, versions),
  // The protocol version that every store already requires, as far as the sender knows. Its features may then be used.
  neededByAll: extra(20, wholeNumber),
  // A fingerprint of the sender's first layout, and the stores that it cannot reach.
  layout: extra(3, struct({ fingerprint: wholeNumber, unreachable: storeNames })),
  // The epoch that the sender has on its disk, and whether its store has finished its work for that phase.
  layoutProgress: extra(9, struct({ epoch: wholeNumber, isDone: flag })),
  // How much data the sender's store has received in the running layout change.
  copied: extra(10, struct({ keys: wholeNumber, bytes: wholeNumber })),
  // The sender's store has no rows of keys that it does not hold.
  isClean: extraFlag(160),

  // The sender's store was retired, and now runs again on a new disk that has never been bootstrapped. That disk has
  // taken part in no quorum, so other stores need not wait to read it.
  isNeverBootstrapped: extraFlag(21),
  // The sender's store is bootstrapping onto an empty disk, or after corruption.
  lacksFormerData: extraFlag(53),
  // The sender's store is bootstrapping because its disk may have been rolled back.
  rollback: extra(66, rollback),
  // The known cases in which a majority of some keys' replicas lost their data.
  losses: extraList(54, clampedList(loss, REPORTED_MAX)),
  // The `mark` of each of those losses that disks rolled back to a snapshot have caused.
  rollbackMarks: extraList(67, clampedList(wholeNumber, REPORTED_MAX)),
  // The *incomplete* stores, which have lost rows. A key's absence from one does not prove that the key was deleted.
  incomplete: extraList(110, clampedList(storeId, INCOMPLETE_IDS_MAX)),

  // The sender's store is a shared store, which may have a cache.
  isStoreShared: extraFlag(95),
  timeline: extra(98, timeline),
  unusedTimeline: extra(101, unusedTimeline),

  // The sender is shutting down, and its store is healthy.
  isLeaving: extraFlag(47),
  // Omitted while everything is healthy.
  grades: extra(
    55,
    struct({
      // How long a commit takes on the sender's store.
      commitMs: wholeNumber,
      // The grades of the sender's disk, of most of its links, and of its link to the receiver. Higher is worse.
      disk: wholeNumber,
      links: wholeNumber,
      link: wholeNumber,
      // Whether the problem with that link is persistent.
      isLasting: flag,
    }),
  ),
  hasBadLinkInRegion: extraFlag(62),
  // The nodes to which the sender has a slow link, unless the sender considers itself the cause.
  slowLinks: extraList(78, clampedList(nodeName, STORES_MAX)),

  // Sent while the sender's removal of registers is lagging.
  throttle: extra(61, throttle),
  // The size of each namespace with a quota in the sender's store.
  namespaceBytes: extraList(8, namespaceBytes),
  // Sent within a region.
  usage: extra(6, usage),
  // Sent if the cluster file lists alert receivers.
  alerts: extra(15, alerts),

  // The sender's cluster file has other stores than the layout that it runs.
  hasOtherFile: extraFlag(170),
  // The sender's `NodeState`. It is only displayed, so it may be a state that this release does not know.
  state: extra(70, text(32), (state) => state === 'serving'),
  // The sender's links that are saturated, or relayed through a third node.
  troubledLinks: extraList(32, troubledLinks),
  problems: extraList(13, problems),
  // Risks in the sender's setup that do not currently affect its operation.
  warnings: extraList(99, problems),
});

/** Any of a ping's fields. */
export type PingReports = Partial<ValueOf<typeof ping>>;
