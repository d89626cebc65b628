import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, it } from 'vitest';
import {
  ALL_FILES,
  ciTests,
  filesMatching,
  LONG_FILES,
  quickTests,
  RELEASE_PARTS,
  ROOT,
  releaseTests,
} from './tiers.ts';

const textOf = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

it('every test file is in a tier, and no part of the release is empty', () => {
  const parts = Object.keys(RELEASE_PARTS).map((part) => releaseTests(part).files);
  const inTiers = new Set([...ciTests().files, ...parts.flat()]);
  const inNone = filesMatching(ALL_FILES).filter((file) => !inTiers.has(file));
  expect(inNone, 'Give these one of the tags in test/tiers/tiers.ts.').toEqual([]);
  expect(parts).not.toContainEqual([]);
});

it('the tag of a release stands only where it has an effect', () => {
  const misplaced = ciTests().files.filter((file) => /(?:tags:.*'|module-tag )release\//.test(textOf(file)));
  expect(misplaced, 'Such a tag holds for a whole file, in a comment that begins with two slashes.').toEqual([]);
});

it('no long run is among the quick tests', () => {
  const long = filesMatching(LONG_FILES);
  const untagged = quickTests().files.filter((file) => long.includes(file));
  expect(untagged, 'Give these one of the tags in test/tiers/tiers.ts.').toEqual([]);
});

it('every property test that tries fewer cases in the short run has a long run', () => {
  const properties = filesMatching(['{packages/*/src,test}/**/*.property.test.ts']);
  const shortened = properties.filter((file) => textOf(file).includes('support/runs.ts'));
  expect(shortened.length).toBeGreaterThan(0);
  for (const file of shortened)
    expect(textOf(file.replace('.property.', '.long.'))).toContain(`import './${basename(file)}';`);
});
