import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');

it('the README has fewer than 1,200 words', () => {
  expect(readme.trim().split(/\s+/).length).toBeLessThan(1_200);
});

const FIRST_SCREEN = ['make run', 'make test', 'npm start', 'npm test', 'PostgreSQL', 'Redis cache'];

it.each(FIRST_SCREEN)('the first screen of the README shows %s', (text) => {
  expect(readme.split('\n', 20).join('\n')).toContain(text);
});
