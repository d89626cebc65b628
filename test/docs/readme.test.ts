import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');

it('the README has fewer than 1,200 words', () => {
  expect(readme.trim().split(/\s+/).length).toBeLessThan(1_200);
});

const FIRST_SCREEN = ['make run', 'make test', 'npm start', 'npm test', 'PostgreSQL', 'Redis cache'];

it.each(FIRST_SCREEN)('the first screen of the README shows %s', (text) => {
  expect(readme.split('\n', 20).join('\n')).toContain(text);
});

it('the README of the tests has a row for each of their directories', () => {
  const tests = new URL('../', import.meta.url);
  const rows = readFileSync(new URL('README.md', tests), 'utf8').match(/(?<=^\| \[)[\w-]+/gm);
  const directories = readdirSync(tests, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  expect(new Set(rows)).toEqual(new Set(directories.map(({ name }) => name)));
});
