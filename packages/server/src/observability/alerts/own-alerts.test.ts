import { expect, it } from 'vitest';
import { alertIdOf } from './alert.ts';
import type { ObservedMetrics } from './metric-samples.ts';
import { OwnAlerts } from './own-alerts.ts';

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const LINK = { isFailing: false, fullForMs: 0, via: null };
const PEER = { node: 'eu-1', region: 'eu', reachable: true, lagMs: MINUTE, link: LINK };

/** Each metric is as bad as it can be without an alert. */
const NODE = {
  isWritable: true,
  isCorrupt: false,
  isFilled: true,
  openLosses: 0,
  isIncomplete: false,
  filesCorrupt: 0,
  clockAheadMs: 0,
  peers: [PEER],
  slow: { disk: false, node: false, links: [] },
  backups: [
    { target: 'nightly', ageSeconds: 21_600 },
    { target: 's3://by-hand', ageSeconds: null },
  ],
  lateBackups: [],
  jobs: () => [{ isBehind: false }],
  namespacesWithoutBackup: [],
  quotas: [{ name: 'shop', bytes: 80, quotaBytes: 100 }],
  removal: { lagMs: 5 * MINUTE, waitingFor: [{ store: 'eu-1', sinceMs: -6 * HOUR }] },
};
const WELL = {
  node: NODE,
  self: { node: 'us-1', region: 'us' },
  wallMs: 0,
  requests: { failedShare: 0.01, rejectedPerSecond: 1 },
  isDiskFullSoon: false,
  certificateExpiresAtMs: 14 * DAY,
  tokenExpiries: [{ name: 'app', expiresAtMs: 14 * DAY }],
  hasRisen: () => false,
};

const seen = (change: object) => ({ ...WELL, ...change }) as unknown as ObservedMetrics;
const node = (change: object) => ({ node: { ...NODE, ...change } });
const peer = (change: object) => node({ peers: [{ ...PEER, ...change }] });
const risen = (name: string) => ({ hasRisen: (counter: string) => counter === name });

it.each([
  ['RequestsFail us', { requests: { failedShare: 0.011, rejectedPerSecond: 0.11 } }],
  ['TakesNoWrites us-1', node({ isWritable: false })],
  ['StoreDamaged us-1', node({ isCorrupt: true })],
  ['StoreIncomplete us-1', node({ isIncomplete: true })],
  ['MajorityLost us-1', node({ openLosses: 1 })],
  ['RegionAway eu', peer({ reachable: false, lagMs: HOUR })],
  ['NotMonitored us-2', peer({ node: 'us-2', region: 'us', reachable: false })],
  ['NotMonitored eu-2', node({ peers: [PEER, { ...PEER, node: 'eu-2', reachable: false }] })],
  ['RegionBehind eu-1', peer({ lagMs: MINUTE + 1 })],
  ['LinkFailing eu', peer({ link: { ...LINK, isFailing: true } })],
  ['LinkFull eu', peer({ link: { ...LINK, fullForMs: 1 } })],
  ['LinkDetoured eu', peer({ link: { ...LINK, via: 'ap-1' } })],
  ['LinkUnsteady eu-1', node({ slow: { links: ['eu-1'] } })],
  ['DiskSlow us-1', node({ slow: { disk: true, links: [] } })],
  ['NodeSlow us-1', node({ slow: { node: true, links: [] } })],
  ['DiskFullSoon us-1', { isDiskFullSoon: true }],
  ['BackupTooOld nightly', node({ backups: [{ target: 'nightly', ageSeconds: 21_601 }] })],
  ['BackupTooOld new', node({ backups: [{ target: 'new', ageSeconds: null }] })],
  ['BackupLate main', node({ lateBackups: ['main'] })],
  ['NamespaceNotBackedUp shop', node({ namespacesWithoutBackup: ['shop'] })],
  ['ClockOff us-1', node({ clockAheadMs: -2_000 })],
  ['CertificateExpires us-1', { certificateExpiresAtMs: 14 * DAY - 1 }],
  ['TokenExpires app', { tokenExpiries: [1, 2].map((ms) => ({ name: 'app', expiresAtMs: 14 * DAY - ms })) }],
  ['QuotaNearlyUsed shop', node({ quotas: [{ name: 'shop', bytes: 81, quotaBytes: 100 }] })],
  ['RemovalHeldUp eu-1', node({ removal: { waitingFor: [{ store: 'eu-1', sinceMs: -6 * HOUR - 1 }] } })],
  ['JobBehind us-1', node({ jobs: () => [{ isBehind: false }, { isBehind: true }] })],
  ['RemovalBehind us-1', node({ removal: { lagMs: 5 * MINUTE + 1, waitingFor: [] } })],
  ['StoreNotFilled us-1', node({ isFilled: false })],
  ['DiskDamagesData us-1', node({ filesCorrupt: 1 })],
  ['DiskDamagesData us-1', risen('recordsCorrupt')],
  ['SecretRefused us-1', risen('secretsRejected')],
  ['Bug us-1', { ...risen('internalErrors'), requests: { failedShare: 1, rejectedPerSecond: 0.1 } }],
])('finds %s and nothing else, at once if the receivers know of it (%#)', (alert, change) => {
  expect(new OwnAlerts().evaluate(seen(change), 0, () => true).map(alertIdOf)).toEqual([`Meridian${alert}`]);
});

it('reports a new alert once it has been true without a break for the time of its rule', () => {
  const own = new OwnAlerts();
  const at = (wallMs: number, isWritable = false) =>
    own.evaluate(seen({ ...node({ isWritable }), wallMs }), wallMs, () => false);
  expect([at(0), at(1, true), at(2), at(MINUTE + 1)].flat()).toEqual([]);
  expect(at(MINUTE + 2)).toEqual([{ name: 'MeridianTakesNoWrites', subject: 'us-1', sinceMs: 2 }]);
});
