import { it } from 'vitest';
import { parse } from 'yaml';
import { expectOnlyListedBreaks } from './breaks.ts';
import { namesOf } from './imports.ts';
import { NEWEST, releasedText } from './releases.ts';

it(`the documented imports have the values and types of ${NEWEST}`, () => {
  const released = parse(releasedText(NEWEST, 'imports.yaml')) as Readonly<Record<string, readonly string[]>>;
  const missing = Object.entries(released).flatMap(([module, names]) => {
    const today = namesOf(module);
    return names.filter((name) => !today.includes(name)).map((name) => `${module} has no ${name}`);
  });
  expectOnlyListedBreaks('imports', missing);
});
