// The make of macOS is GNU Make 3.81, and one line that it cannot read stops every target. No package source has that
// version any more. So before you allow another form here, try it on a 3.81 that you have built.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const lines = readFileSync(new URL('../../Makefile', import.meta.url), 'utf8').split('\n');

const FORMS = [
  /^(#.*)?$/,
  /^\t/,
  /^((export|override) )?\w+ := /,
  /^export \w+$/,
  /^(ifeq \(.*\)|endif)$/,
  /^(\.PHONY|[a-z][a-z-]*):( [\w.$()-]+)*$/,
];
const FUNCTIONS = ['if', 'value'];

it('the Makefile has only forms that GNU Make 3.81 reads', () => {
  expect(lines.filter((line) => !FORMS.some((form) => form.test(line)))).toEqual([]);
});

it('the Makefile calls only functions that GNU Make 3.81 has', () => {
  const called = lines.flatMap((line) => [...line.matchAll(/\$[({]([\w-]+) /g)].map(([, name]) => name));
  expect(new Set(called)).toEqual(new Set(FUNCTIONS));
});

it('every target has a description for "make help"', () => {
  expect(lines.filter((line, at) => /^[a-z-]+:/.test(line) && !lines[at - 1]?.startsWith('## '))).toEqual([]);
});
