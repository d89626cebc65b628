// Scenarios script the interleavings that random runs seldom reach. `make test` runs those in test/tiers/quick-scenarios.json, and CI runs
// all others. Add a scenario to that list if it finds a planted bug and takes at most about a quarter of a second of CPU time. A few slower
// ones are listed because they find several bugs, or cover sessions and listings.

import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';

/** The scenarios of `make test`, by file: they find planted bugs, and are cheap. All others run in CI. */
const QUICK: Readonly<Record<string, readonly string[]>> = JSON.parse(
  readFileSync(new URL('../../tiers/quick-scenarios.json', import.meta.url), 'utf8'),
);

const existing = new Set<string>();

// Every function that a file of this directory exports is a scenario. It throws if a promise to users is broken.
for (const file of readdirSync(import.meta.dirname).filter((name) => !/\.test(?:ing)?\.ts$/.test(name))) {
  const scenarios = Object.entries<() => Promise<void>>(await import(`./${file}`));
  for (const [name] of scenarios) existing.add(`${file}: ${name}`);
  describe(`a cluster keeps its promises in ${file}`, () => {
    for (const [name, play] of scenarios) it(name, { tags: QUICK[file]?.includes(name) ? [] : 'ci' }, () => play());
  });
}

it('every scenario that is listed as quick exists', () => {
  const listed = Object.entries(QUICK).flatMap(([file, names]) => names.map((name) => `${file}: ${name}`));
  const unknown = listed.filter((scenario) => !existing.has(scenario));
  expect(unknown, 'Rename or remove these in test/tiers/quick-scenarios.json.').toEqual([]);
});
