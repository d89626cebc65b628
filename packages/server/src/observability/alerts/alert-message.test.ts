import { expect, it } from 'vitest';
import { xxh3Hashes } from '../../adapters/system/xxh3-hashes.ts';
import type { Alert } from './alert.ts';
import { alertMessage } from './alert-message.ts';

const alertOf = (name: string, subject: string): Alert => ({ name, subject, sinceMs: 0 });
const corrupt = alertOf('MeridianStoreDamaged', 'us-1');
const messageWith = (...newlyResolved: Alert[]) =>
  alertMessage('shop', { newlyFiring: [corrupt], newlyResolved, stillFiring: [] }, 1, xxh3Hashes);

it('has all labels and annotations of a single alert in common', () => {
  const { commonLabels, commonAnnotations, alerts } = messageWith();
  expect(commonLabels).toEqual({ alertname: corrupt.name, cluster: 'shop', severity: 'page', node: 'us-1' });
  expect(commonAnnotations).toEqual(alerts[0]?.annotations);
});

it('has in common only what the resolved alerts share too', () => {
  const same = messageWith(alertOf(corrupt.name, 'eu-1'));
  expect(same.commonLabels).toEqual({ alertname: corrupt.name, cluster: 'shop', severity: 'page' });
  expect(same.commonAnnotations).toEqual({});
  expect(messageWith(alertOf('MeridianRegionAway', 'eu')).commonLabels).toEqual({ cluster: 'shop', severity: 'page' });
});

it('is resolved only once no alert is active', () => {
  const messageBeside = (...stillFiring: Alert[]) =>
    alertMessage('shop', { newlyFiring: [], newlyResolved: [alertOf('Later', 'eu')], stillFiring }, 1, xxh3Hashes);
  expect(messageBeside()).toMatchObject({ status: 'resolved', text: 'shop: over: Later eu' });
  expect(messageBeside(corrupt)).toMatchObject({
    status: 'firing',
    alerts: [
      { status: 'resolved', endsAt: '1970-01-01T00:00:00.001Z' },
      { status: 'firing', endsAt: '0001-01-01T00:00:00Z' },
    ],
    text: expect.stringContaining('\nshop: still: us-1 rejects requests'),
  });
});

it('has at most a hundred alerts, and counts the others', () => {
  const { alerts, text, truncatedAlerts } = messageWith(
    ...Array.from({ length: 100 }, (_none, at) => alertOf('Later', `${at}`)),
  );
  expect([alerts.length, text.split('\n').length, truncatedAlerts, messageWith().truncatedAlerts]).toEqual([
    100, 100, 1, 0,
  ]);
});
