import { readdirSync } from 'node:fs';
import { describe, it } from 'vitest';

// Every function that a file of this folder exports is a scenario. It throws if a promise to users is broken.
// A file lists its slow ones in `FOR_CI`, which gives them the tag `ci`.
for (const file of readdirSync(import.meta.dirname).filter((name) => !/\.test(?:ing)?\.ts$/.test(name))) {
  const { FOR_CI = [], ...scenarios } = await import(`./${file}`);
  describe(`a cluster keeps its promises in ${file}`, () => {
    for (const [name, play] of Object.entries<() => Promise<void>>(scenarios))
      it(name, { tags: FOR_CI.includes(play) ? 'ci' : [] }, () => play());
  });
}
