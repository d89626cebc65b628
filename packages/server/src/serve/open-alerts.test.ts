import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { KeptLog } from '../../../../test/conformance/transport-networks.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { openAlerts } from './open-alerts.ts';
import { clusterWith } from './serve.testing.ts';

it.each([
  [{}, false],
  [{ alerts: { webhook: 'https://chat.example/' } }, true],
  [{ alerts: { heartbeat: 'https://watch.example/' } }, true],
])('a node with %j in its cluster file has alerts: %s', (sections, hasAlerts) => {
  const self = { node: 'us-1' as NodeName, region: 'us' as RegionName };
  const alerts = openAlerts(clusterWith(sections).clusterFile, self, { clock: systemClock, log: new KeptLog() });
  expect(alerts !== undefined).toBe(hasAlerts);
});
