import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../temporary-directory.testing.ts';
import { ensureTestedVersions } from './tested-versions.ts';

/** Returns the path of a program that has the pinned packages, and these besides or instead. */
function installed(others: Readonly<Record<string, string>>): string {
  const root = temporaryDirectory();
  for (const [path, version] of Object.entries({ 'classic-level': '3.0.0', 'abstract-level': '3.1.1', ...others })) {
    const directory = join(root, 'node_modules', path);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'package.json'), JSON.stringify({ version }));
  }
  return join(root, 'main.js');
}

it.each([
  ['classic-level', /needs classic-level 3\.0\.0, but .* has version 3\.9\.0/],
  ['abstract-level', /needs abstract-level 3\.1\.1, but .* has version 3\.9\.0/],
  ['classic-level/node_modules/abstract-level', /"overrides": \{ "abstract-level": "3\.1\.1" \}/],
])('rejects another version in %s', (path, message) => {
  expect(() => ensureTestedVersions(installed({ [path]: '3.9.0' }))).toThrow(message);
});

it('accepts another version that LevelDB does not load', () => {
  const program = installed({ 'abstract-level': '3.9.0', 'classic-level/node_modules/abstract-level': '3.1.1' });
  expect(() => ensureTestedVersions(program)).not.toThrow();
});
