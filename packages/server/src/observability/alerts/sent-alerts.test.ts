import { expect, it } from 'vitest';
import { SentAlerts } from './sent-alerts.ts';

const US = { name: 'MeridianBug', subject: 'us-1', sinceMs: 0 };
const EU = { ...US, subject: 'eu-1' };

it('keeps the latest message, even if the clock went back or an older one arrives late', () => {
  const told = new SentAlerts();
  told.recordSent([US], false, 100);
  const older = told.all;
  expect([told.isNotifiedAsFiring(US), told.isNotifiedAsFiring(EU)]).toEqual([true, false]);
  told.recordSent([US], true, 50);
  told.merge(older, 50);
  expect(told.isNotifiedAsFiring(US)).toBe(false);
});

it('knows when each alert was last seen, and forgets only those that have been over for ten minutes', () => {
  const told = new SentAlerts();
  told.recordSent([US], false, 1);
  told.recordSent([EU], true, 1);
  told.markActive([US], 600_000);
  expect(told.all.map(({ seenAtMs }) => seenAtMs)).toEqual([600_000, 1]);
  told.markActive([], 600_001);
  expect(told.all).toMatchObject([US]);
});
