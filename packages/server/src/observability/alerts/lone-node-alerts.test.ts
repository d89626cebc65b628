import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../adapters/system/system-clock.ts';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import { ClusterAlerts } from './cluster-alerts.ts';
import type { AlertMetrics } from './metric-samples.ts';

/** The alerts of one node on fake timers. `after` returns what the receivers have got in these seconds. */
function started() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const node = {
    isMember: true,
    isWritable: true,
    isFilled: true,
    clockAheadMs: 0,
    peers: [],
    backups: [],
    quotas: [],
    lateBackups: [],
    jobs: () => [],
    namespacesWithoutBackup: [],
    slow: { links: [] },
    removal: { waitingFor: [] },
    ofStore: async () => undefined,
  };
  const got: string[] = [];
  const call = async (_signal: AbortSignal, message?: { status?: string }) => void got.push(message?.status ?? 'beat');
  const webhook = vi.fn(call);
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const place = { node: 'us-1' as NodeName, region: 'us' as RegionName, cluster: 'shop' };
  const alerts = new ClusterAlerts({ ...place, clock: systemClock, hashes: xxh3Hashes, log, webhook, heartbeat: call });
  alerts.start(() => ({ node, outcomes: new Map() }) as unknown as AlertMetrics);
  const after = async (seconds: number, change: object = {}): Promise<readonly string[]> => {
    Object.assign(node, change);
    await vi.advanceTimersByTimeAsync(1_000 * seconds);
    return got.splice(0);
  };
  return { alerts, webhook, after };
}

it('sends a heartbeat each minute once it has listened to the others, while it is a member and runs', async () => {
  const { alerts, after } = started();
  expect([await after(5), await after(5), await after(55), await after(5)]).toEqual([[], ['beat'], [], ['beat']]);
  expect(await after(120, { isMember: false })).toEqual([]);
  alerts.stop();
  expect(await after(120, { isMember: true })).toEqual([]);
});

it('sends an alert until it arrives, no heartbeat while it pages, and its end after a quiet minute', async () => {
  const { alerts, webhook, after } = started();
  webhook.mockRejectedValueOnce(new Error('refused'));
  await after(65, { isWritable: false });
  expect(alerts.problems()).toEqual([expect.stringContaining('alerts.webhook')]);
  expect(await after(120)).toEqual(['firing']);
  expect([await after(55, { isWritable: true }), await after(5)]).toEqual([['beat'], ['resolved']]);
});

it.each([
  ['ends the alert of a node that has left the layout', [], true],
  [
    'keeps the alert of a node that is away',
    [{ node: 'us-2', region: 'us', reachable: false, link: { via: null } }],
    false,
  ],
])('%s', async (_what, peers, isOver) => {
  const { alerts, webhook, after } = started();
  alerts.onAnnounced('us-2' as NodeName, {
    cannotReachReceivers: false,
    alerts: [{ name: 'MeridianBug', subject: 'us-2', sinceMs: 0 }],
    notifications: [],
  });
  expect(await after(700, { peers })).toContain('firing');
  expect(JSON.stringify(webhook.mock.calls).includes('over: us-2 failed')).toBe(isOver);
});
