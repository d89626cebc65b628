// Other tests run the programs in examples/. These keep the pages' excerpts equal to them.
import { globSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { examplesLinkedBy } from '../support/linked-examples.ts';

const root = resolve(import.meta.dirname, '../..');
const read = (file: string): string => readFileSync(join(root, file), 'utf8');
const linesOf = (text: string): string[] => text.split('\n').map((line) => line.trim());

it.each([
  ['recipes', 'examples/recipes/*'],
  ['python-and-go', 'examples/{python,go}/*.{py,go}'],
  ['testing', 'examples/testing/*.mjs'],
])('docs/guide/%s.md links to %s, and shows only their lines', (name, pattern) => {
  const page = read(`docs/guide/${name}.md`);
  const files = examplesLinkedBy(page);
  expect(files.toSorted()).toEqual(globSync(pattern, { cwd: root }).toSorted());

  const known = new Set(files.flatMap((file) => linesOf(read(file))));
  const shown = [...page.matchAll(/^```(?:ts|js|python|go)\n(.*?)^```/gms)].flatMap(([, block = '']) => linesOf(block));
  expect(shown).not.toEqual([]);
  expect(shown.filter((line) => !known.has(line))).toEqual([]);
});
