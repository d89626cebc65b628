// @module-tag ci

import { readdirSync } from 'node:fs';
import { describe, it } from 'vitest';

// Every function that a file of this folder exports is a scenario. It throws if a promise to users is broken.
for (const file of readdirSync(import.meta.dirname).filter((name) => !/\.test(?:ing)?\.ts$/.test(name))) {
  const scenarios = await import(`./${file}`);
  describe(`a cluster keeps its promises in ${file}`, () => {
    for (const [name, play] of Object.entries<() => Promise<void>>(scenarios)) it(name, () => play());
  });
}
