import { readFileSync } from 'node:fs';
import { NON_SETTING_VARIABLES } from '@meridian/server/config/read-settings';
import {
  envVariableName,
  SETTING_NAMES,
  SETTINGS,
  type Setting,
  settingFlagName,
  toKebabCase,
} from '@meridian/server/config/settings';
import { describe, expect, it } from 'vitest';

const page = readFileSync(new URL('../../docs/reference/settings.md', import.meta.url), 'utf8');
const example = readFileSync(new URL('../../.env.example', import.meta.url), 'utf8');

function rowOf(name: (typeof SETTING_NAMES)[number]): string {
  const { description, defaultText, kind } = SETTINGS[name] as Setting<unknown>;
  const cells = [
    `\`${settingFlagName(name)}\``,
    `\`${envVariableName(name)}\``,
    defaultText === undefined ? 'none' : `\`${defaultText}\``,
    kind.expected,
    description,
  ];
  return `| ${cells.join(' | ')} |`;
}

describe('docs/reference/settings.md', () => {
  it.each(SETTING_NAMES)('has the row of %s as the table of settings has it', (name) => {
    expect(page).toContain(`\n${rowOf(name)}\n`);
  });

  it('has a row for nothing else', () => {
    const flags = [...page.matchAll(/^\| `--([a-z-]+)`/gm)].map(([, flag]) => flag);
    expect(flags.toSorted()).toEqual(SETTING_NAMES.map(toKebabCase).toSorted());
  });
});

describe('.env.example', () => {
  it('names every variable once, and no other', () => {
    const variables = [...example.matchAll(/^#?\s?(MERIDIAN_[A-Z_]+)=/gm)].map(([, variable]) => variable);
    expect(variables.toSorted()).toEqual([...SETTING_NAMES.map(envVariableName), ...NON_SETTING_VARIABLES].toSorted());
  });
});
