import { expect, it } from 'vitest';
import { settingOption } from './options.ts';

it.each([
  ['cluster', '(default: cluster.yaml; MERIDIAN_CLUSTER)'],
  ['node', '(MERIDIAN_NODE)'],
  ['wanLab', '(MERIDIAN_WAN_LAB)'],
] as const)('the help for the setting %s mentions %s', (setting, notes) => {
  expect(settingOption(setting).description).toContain(notes);
});
