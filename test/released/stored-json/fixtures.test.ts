import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { EXEMPT, FIXTURES } from './fixtures.ts';

const PACKAGES = join(import.meta.dirname, '../../../packages');
const PARSES_JSON = /\b(JSON\.parse|parseJson|parseLists|parseDefinition)\b(?!`)/;

it('each source file that parses JSON has a fixture, or a reason why it needs none', () => {
  const parsing = globSync('{core,server}/src/**/*.ts', { cwd: PACKAGES })
    .filter((path) => !/\.test(ing)?\.ts$/.test(path))
    .filter((path) => PARSES_JSON.test(readFileSync(join(PACKAGES, path), 'utf8')));
  const listed = [...Object.values(FIXTURES).map(({ parsedIn = [] }) => parsedIn), ...Object.values(EXEMPT)].flat();
  expect(parsing.sort(), 'Update test/released/stored-json/fixtures.yaml.').toEqual([...new Set(listed)].sort());
});

it('each fixture is used by a test', () => {
  const tests = globSync(join(import.meta.dirname, '*.test.ts')).map((path) => readFileSync(path, 'utf8'));
  expect(Object.keys(FIXTURES).filter((name) => !tests.some((text) => text.includes(`'${name}')`)))).toEqual([]);
});
