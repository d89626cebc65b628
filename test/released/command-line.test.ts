import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseClusterFile } from '@meridian/server/config/cluster-file';
import { readSettings } from '@meridian/server/config/read-settings';
import { envVariableName, SETTING_NAMES, type SettingName, toKebabCase } from '@meridian/server/config/settings';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { commandLineChanges, commandsOfToday } from './command-line.ts';
import { ADVICE, NEWEST, releasedText } from './releases.ts';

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

describe(`what the command line of ${NEWEST} took`, () => {
  it('is taken: commands, arguments and flags', () => {
    expect(commandLineChanges(releasedText(NEWEST, 'command-line.txt'), commandsOfToday()), ADVICE).toEqual([]);
  });

  const settings = parse(releasedText(NEWEST, 'settings.yaml')) as Readonly<Record<string, ReleasedSetting>>;
  it.each(Object.entries(settings))('is taken: the setting %s, with its values and its default', (key, setting) => {
    const name = SETTING_NAMES.find((candidate) => toKebabCase(candidate) === key);
    expect(name, `There is no setting ${key} any more. ${ADVICE}`).toBeDefined();
    const readFrom = (env: Record<string, string>) =>
      readSettings([name as SettingName], { flags: {}, env, workingDirectory: directory })[name as SettingName];
    const advice = `${key} is read otherwise. ${ADVICE}`;
    expect(readFrom({}), advice).toEqual(setting.default);
    const config = join(directory, `${key}.yaml`);
    for (const [text, value] of setting.takes) {
      expect(readFrom({ [envVariableName(name as string)]: text }), advice).toEqual(value);
      writeFileSync(config, stringify({ [key]: value }));
      expect(readFrom({ MERIDIAN_CONFIG: config }), advice).toEqual(value);
    }
  });

  it('is taken: a cluster file with every field', () => {
    const text = releasedText(NEWEST, 'cluster.yaml');
    expect(() => parseClusterFile(join(directory, 'cluster.yaml'), text), ADVICE).not.toThrow();
  });
});
