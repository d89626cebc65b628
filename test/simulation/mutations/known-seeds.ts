import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MUTATIONS } from './table.ts';

/** `make bug-seeds` writes it. */
const FILE = join(import.meta.dirname, 'known-seeds.json');

/** The seed that last found each bug. A search tries it first, and `without-bugs.test.ts` runs it. */
export function knownSeeds(): Readonly<Record<string, number>> {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, number>;
}

/** `undefined` forgets the seed of this bug. The seeds of bugs that no longer exist are dropped too. */
export function keepSeed(name: string, seed: number | undefined): void {
  const seeds = { ...knownSeeds(), [name]: seed };
  // Other processes read the file meanwhile.
  const partial = `${FILE}.${process.pid}`;
  writeFileSync(partial, `${JSON.stringify(seeds, Object.keys(MUTATIONS).sort(), 2)}\n`);
  renameSync(partial, FILE);
}

/** The seeds from 1 to `seedsMax`. If `known` is one of them, it comes first. */
export function seedsInOrder(seedsMax: number, known: number | undefined): readonly number[] {
  const seeds = Array.from({ length: seedsMax }, (_none, at) => at + 1);
  return [...seeds.filter((seed) => seed === known), ...seeds.filter((seed) => seed !== known)];
}
