import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');

it('the README has at most 1,100 words', () => {
  expect(readme.trim().split(/\s+/).length).toBeLessThanOrEqual(1_100);
});

it.each(['make run', 'make test', 'npm start', 'npm test'])('the first screen of the README shows %s', (command) => {
  expect(readme.split('\n', 20).join('\n')).toContain(command);
});
