import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { type AnnouncedAlerts, SENT_ALERTS_MAX } from '@meridian/core/protocol/ping';
import type { AlertGossip, SendToAlertReceiver } from '../../ports/alerts.ts';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Hashes } from '../../ports/hash.ts';
import type { Log } from '../../ports/log.ts';
import { type AlertReport, agreedAlerts } from './agreed-alerts.ts';
import { type Alert, findAlertRule } from './alert.ts';
import { type AlertChanges, alertMessage } from './alert-message.ts';
import { AlertReceiver } from './alert-receiver.ts';
import { type AlertMetrics, MetricSamples } from './metric-samples.ts';
import { OwnAlerts } from './own-alerts.ts';
import { type SentAlert, SentAlerts } from './sent-alerts.ts';

const EVALUATE_EVERY_MS = 5_000;
/** How long a node waits after startup before sending, because it does not yet know what the others have sent. */
const STARTUP_DELAY_MS = 10_000;
/** An alert is resolved once no node has seen it for this long, which leaves time for a node to restart. */
const RESOLVE_AFTER_MS = 60_000;
/** After this long without a new report from a node, `#forgetSilent` drops its last report. */
const SILENT_MS = 600_000;
const HEARTBEAT_EVERY_MS = 60_000;
/** The most nodes that try to send. If a receiver is down, not all nodes of a large cluster should try it. */
const SENDERS_MAX = 3;

export interface ClusterAlertsOptions {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly cluster: string;
  readonly clock: Clock;
  readonly hashes: Hashes;
  readonly log: Log;
  /** Gets a message when an alert fires, and when it is resolved. */
  readonly webhook: SendToAlertReceiver | undefined;
  /** Called every minute, unless an alert of severity `page` is active. */
  readonly heartbeat: SendToAlertReceiver | undefined;
}

/**
 * Monitors the cluster's alerts without Prometheus. Each node evaluates its own metrics and shares the results with the
 * others in its pings, because a dead node cannot report itself. One live node, the *sender*, calls the *receivers*:
 * the webhook and the heartbeat URL. In a network partition, one node on each side does.
 */
export class ClusterAlerts implements AlertGossip {
  readonly #options: ClusterAlertsOptions;
  readonly #samples: MetricSamples;
  readonly #ownAlerts = new OwnAlerts();
  readonly #sentAlerts = new SentAlerts();
  readonly #reports = new Map<NodeName, AlertReport & { readonly receivedAtMs: number }>();
  readonly #webhook: AlertReceiver | undefined;
  readonly #heartbeat: AlertReceiver | undefined;
  #startedAtMs = 0;
  #lastHeartbeatAtMs = Number.NEGATIVE_INFINITY;
  #wallMs = 0;
  #cancelTimer: CancelTimer = () => {};
  #isStopped = false;
  /** Whether the result of the last evaluation has yet to be sent to the other nodes. */
  #isAnnouncementDue = false;

  constructor(options: ClusterAlertsOptions) {
    const { webhook, heartbeat } = options;
    this.#options = options;
    this.#samples = new MetricSamples(options);
    this.#webhook = webhook && new AlertReceiver('alerts.webhook', webhook, options);
    this.#heartbeat = heartbeat && new AlertReceiver('alerts.heartbeat', heartbeat, options);
  }

  start(metrics: () => AlertMetrics): void {
    this.#startedAtMs = this.#options.clock.monotonicMs();
    this.#scheduleEvaluation(metrics);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
    this.#webhook?.stop();
    this.#heartbeat?.stop();
  }

  /** For operators: a message per unreachable receiver. */
  problems(): readonly string[] {
    return [...(this.#webhook?.problems ?? []), ...(this.#heartbeat?.problems ?? [])];
  }

  /** This node's firing alerts and the notifications known to be sent, for its next ping. `undefined` if not due. */
  announce(): AnnouncedAlerts | undefined {
    const { alerts, cannotReachReceivers } = this.#reportOfSelf();
    if (!this.#isAnnouncementDue) return undefined;
    this.#isAnnouncementDue = false;
    return { cannotReachReceivers, alerts, notifications: this.#sentAlerts.all.slice(-SENT_ALERTS_MAX) };
  }

  onAnnounced(node: NodeName, { cannotReachReceivers, alerts, notifications }: AnnouncedAlerts): void {
    this.#reports.set(node, { cannotReachReceivers, alerts, receivedAtMs: this.#options.clock.monotonicMs() });
    this.#sentAlerts.merge(notifications, this.#wallMs);
  }

  #reportOfSelf(): AlertReport {
    const { node } = this.#options;
    const cannotReachReceivers = (this.#webhook?.isFailing ?? false) || (this.#heartbeat?.isFailing ?? false);
    return { alerts: this.#reports.get(node)?.alerts ?? [], cannotReachReceivers };
  }

  #scheduleEvaluation(metrics: () => AlertMetrics): void {
    const { clock, log } = this.#options;
    this.#cancelTimer = clock.timer(EVALUATE_EVERY_MS, () => {
      const evaluated = this.#evaluate(metrics()).catch((error: unknown) => {
        log.error(
          { event: 'alerts.evaluation_failed', reason: (error as Error).message },
          'failed to evaluate the alert rules; retrying at the next interval',
        );
      });
      void evaluated.then(() => {
        if (!this.#isStopped) this.#scheduleEvaluation(metrics);
      });
    });
  }

  async #evaluate(snapshot: AlertMetrics): Promise<void> {
    // The other nodes reject a node outside the layout, and monitor alerts without it.
    if (!snapshot.node.isMember) return;
    const { clock, node, region } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#wallMs = clock.wallMs() - snapshot.node.clockAheadMs;
    const observedMetrics = await this.#samples.observe(snapshot, nowMs, this.#wallMs);
    const alerts = this.#ownAlerts.evaluate(observedMetrics, nowMs, (alert) =>
      this.#sentAlerts.isNotifiedAsFiring(alert),
    );
    this.#reports.set(node, {
      alerts,
      cannotReachReceivers: this.#reportOfSelf().cannotReachReceivers,
      receivedAtMs: nowMs,
    });
    const { peers } = snapshot.node;
    this.#forgetSilent(peers, nowMs);
    const reportingPeers = peers.filter((peer) => peer.reachable && this.#reports.has(peer.node));
    const live = new Map([[node, region], ...reportingPeers.map((peer) => [peer.node, peer.region] as const)]);
    const active = agreedAlerts(this.#reports, live);
    this.#isAnnouncementDue = true;
    const changes = this.#diffAgainstSent(active);
    if (nowMs - this.#startedAtMs < STARTUP_DELAY_MS || !this.#isSender([...live.keys()])) return;
    void this.#send(changes);
    if (nowMs - this.#lastHeartbeatAtMs < HEARTBEAT_EVERY_MS) return;
    if (active.some((alert) => findAlertRule(alert)?.severity === 'page')) return;
    void this.#heartbeat?.send().then((hasArrived) => {
      if (hasArrived) this.#lastHeartbeatAtMs = nowMs;
    });
  }

  /**
   * Drops the reports of silent nodes. An unreachable node's alerts about itself are kept, because no
   * other node can know that they are resolved.
   */
  #forgetSilent(peers: AlertMetrics['node']['peers'], nowMs: number): void {
    for (const [from, report] of this.#reports) {
      if (nowMs - report.receivedAtMs < SILENT_MS) continue;
      if (peers.some(({ node, reachable }) => node === from && !reachable))
        this.#reports.set(from, { ...report, alerts: report.alerts.filter(({ subject }) => subject === from) });
      else this.#reports.delete(from);
    }
  }

  /** Compares the active alerts with what the receivers were told: which are new, resolved, or still firing. */
  #diffAgainstSent(active: readonly Alert[]): AlertChanges {
    const sent = this.#sentAlerts;
    sent.markActive(active, this.#wallMs);
    const notifiedAlerts = sent.all.filter((alert) => sent.isNotifiedAsFiring(alert));
    const isResolved = ({ seenAtMs }: SentAlert): boolean => this.#wallMs - seenAtMs >= RESOLVE_AFTER_MS;
    return {
      newlyFiring: active.filter((alert) => !sent.isNotifiedAsFiring(alert)),
      newlyResolved: notifiedAlerts.filter(isResolved),
      stillFiring: notifiedAlerts.filter((alert) => !isResolved(alert)),
    };
  }

  /** All nodes choose the same sender: the highest hash wins, unless that node cannot reach the receivers. */
  #isSender(live: readonly NodeName[]): boolean {
    const { hashes, node } = this.#options;
    const weight = (name: NodeName): bigint => hashes.text(`alerts|${name}`);
    const ranked = live.toSorted((one, other) => (weight(one) > weight(other) ? -1 : 1)).slice(0, SENDERS_MAX);
    return (ranked.find((name) => !this.#reports.get(name)?.cannotReachReceivers) ?? ranked[0]) === node;
  }

  async #send(changes: AlertChanges): Promise<void> {
    const { newlyFiring, newlyResolved } = changes;
    if (newlyFiring.length + newlyResolved.length === 0) return;
    const { cluster, hashes } = this.#options;
    const atMs = this.#wallMs;
    if (!(await this.#webhook?.send(alertMessage(cluster, changes, atMs, hashes)))) return;
    this.#sentAlerts.recordSent(newlyFiring, false, atMs);
    this.#sentAlerts.recordSent(newlyResolved, true, atMs);
    // Inform the other nodes with the next ping, because this node may stop before its next evaluation.
    this.#isAnnouncementDue = true;
  }
}
