import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { BREAKS } from './breaks.ts';
import { NEWEST } from './releases.ts';

it('the changelog explains each listed break', () => {
  const changelog = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8');
  const [sinceRelease = ''] = changelog.split(`\n## ${NEWEST}\n`);
  expect(BREAKS.filter((listed) => !sinceRelease.includes(listed.changelog))).toEqual([]);
});
