import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseClusterFile } from '@meridian/server/config/cluster-file';
import { readSettings } from '@meridian/server/config/read-settings';
import { envVariableName, SETTING_NAMES, type SettingName, toKebabCase } from '@meridian/server/config/settings';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { ADVICE, expectOnlyListedBreaks, expectStepsToWork } from './breaks.ts';
import { commandLineChanges, commandsOfToday } from './command-line.ts';
import { NEWEST, releasedText } from './releases.ts';

interface ReleasedSetting {
  readonly default?: unknown;
  readonly takes: readonly (readonly [text: string, value: unknown])[];
}

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-released-'));
});
afterAll(() => {
  rmSync(directory, { recursive: true });
});

function expectSetting(key: string, setting: ReleasedSetting): void {
  const name = SETTING_NAMES.find((candidate) => toKebabCase(candidate) === key) as SettingName;
  expect(name).toBeDefined();
  const readFrom = (env: Record<string, string>) =>
    readSettings([name], { flags: {}, env, workingDirectory: directory })[name];
  expect(readFrom({})).toEqual(setting.default);
  const config = join(directory, `${key}.yaml`);
  for (const [text, value] of setting.takes) {
    expect(readFrom({ [envVariableName(name)]: text })).toEqual(value);
    writeFileSync(config, stringify({ [key]: value }));
    expect(readFrom({ MERIDIAN_CONFIG: config })).toEqual(value);
  }
}

describe(`the command line accepts what that of ${NEWEST} did`, () => {
  it('commands, arguments and flags', () => {
    const changes = commandLineChanges(releasedText(NEWEST, 'command-line.txt'), commandsOfToday());
    expectOnlyListedBreaks('command line', changes);
  });

  it('settings, with their values and defaults', () => {
    const settings = parse(releasedText(NEWEST, 'settings.yaml')) as Readonly<Record<string, ReleasedSetting>>;
    return expectStepsToWork(
      'settings',
      Object.entries(settings).map(([key, setting]) => [key, () => expectSetting(key, setting)]),
    );
  });

  it('a cluster file with every field', () => {
    const text = releasedText(NEWEST, 'cluster.yaml');
    expect(() => parseClusterFile(join(directory, 'cluster.yaml'), text), ADVICE).not.toThrow();
  });
});
