import { readFileSync } from 'node:fs';
import { COMMAND_GROUPS } from '@meridian/server/redis/commands/table';
import { UNSUPPORTED } from '@meridian/server/redis/commands/unsupported';
import { expect, it } from 'vitest';

const page = readFileSync(new URL('../../docs/guide/redis.md', import.meta.url), 'utf8');

it('docs/guide/redis.md lists the commands that work, and those that are rejected with their reasons', () => {
  const rows = [...page.matchAll(/^\| (.+) \| ([A-Z_ ]+) \|$/gm)].map(([, title, names]) => [
    title,
    names?.toLowerCase(),
  ]);
  const working = Object.entries(COMMAND_GROUPS).map(([group, commands]) => [group, Object.keys(commands).join(' ')]);
  expect(rows).toEqual([...working, ...Object.entries(UNSUPPORTED)]);
});
