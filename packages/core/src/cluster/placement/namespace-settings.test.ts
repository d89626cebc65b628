import { expect, it } from 'vitest';
import type { StoredSettings } from './namespace.ts';
import {
  changeCopyingSettings,
  checkSettings,
  DEFAULT_SETTINGS,
  fromApi,
  type NamespaceChange,
  settingsForResponse,
  settingsOf,
  toApi,
} from './namespace-settings.ts';

const CHOSEN: StoredSettings = {
  atomicOnly: false,
  keepDeletedSeconds: 0,
  localReads: ['eu'],
  quotaBytes: 3,
  ledgerKeepSeconds: 2,
  defaultTtlSeconds: 1,
  partitionBy: 'tag',
  placement: { eu: 3 },
  conflict: 'lww',
  mode: 'strong',
};

it.each([
  [
    DEFAULT_SETTINGS,
    '{"mode":"eventual","conflict":"siblings","placement":"all","partitionBy":"key","defaultTtl":null,"ledger":{"keepSeconds":604800},"quotaBytes":null}',
  ],
  [
    CHOSEN,
    '{"mode":"strong","conflict":"lww","placement":{"eu":3},"partitionBy":"tag","defaultTtl":1,"ledger":{"keepSeconds":2},"quotaBytes":3,"localReads":["eu"],"keepDeletedSeconds":0,"atomicOnly":false}',
  ],
])('shows settings with their names and order in the API (%#)', (settings, json) => {
  expect(JSON.stringify(settingsForResponse(settings))).toBe(json);
});

it('translates a change to the API and back, and adds nothing to it', () => {
  for (const change of [CHOSEN, {}, { quotaBytes: null }]) expect(fromApi(toApi(change))).toEqual(change);
  expect(fromApi({ ledger: {} })).toEqual({});
});

it('copies all settings, and nothing else', () => {
  const namespace = { ...CHOSEN, name: 'shop', versionBase: 7 };
  expect([settingsOf(namespace), changeCopyingSettings(namespace)]).toEqual([CHOSEN, CHOSEN]);
  expect(changeCopyingSettings(DEFAULT_SETTINGS).partitionBy).toBe('key');
});

it.each<[NamespaceChange, string]>([
  [{ defaultTtlSeconds: 1e10 }, '"defaultTtl" must be a whole number of seconds from 1 to 3162240000.'],
  [{ ledgerKeepSeconds: 0 }, '"ledger.keepSeconds" must be a whole number of seconds from 1 to 3162240000.'],
  [{ quotaBytes: 1.5 }, '"quotaBytes" must be a whole number of bytes above 0, or null for no quota.'],
])('rejects %j by its name in the API', (change, message) => {
  expect(() => checkSettings(change)).toThrow(message);
});
