import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { agreedAlerts } from './agreed-alerts.ts';

const LIVE = new Map(['us-1', 'us-2', 'eu-1'].map((node) => [node as NodeName, node.slice(0, 2) as RegionName]));

it.each([
  ['MeridianTakesNoWrites', ['down-1'], true],
  ['MeridianRegionAway', ['us-1', 'down-1'], false],
  ['MeridianRegionAway', ['us-1', 'us-2'], true],
  ['MeridianNotMonitored', ['us-1', 'us-2'], false],
  ['MeridianNotMonitored', ['us-1', 'us-2', 'eu-1'], true],
  ['MeridianOfLaterRelease', ['us-1'], false],
])('%s, seen by %j, is active since the first of them saw it: %s', (name, nodes, isActive) => {
  const alert = (sinceMs: number) => ({ name, subject: 'ap', sinceMs });
  const reports = new Map(
    nodes.map((node, at) => [node as NodeName, { alerts: [alert(nodes.length - at)], cannotReachReceivers: false }]),
  );
  expect(agreedAlerts(reports, LIVE)).toEqual(isActive ? [alert(1)] : []);
});
