import { hash } from 'node:crypto';
import type { Mutation } from './mutation.ts';
import type { Edit } from './source-edits.ts';

/** Both ends are included, and the first line of a file is 1. */
type Lines = readonly [first: number, last: number];

/** The changed lines of each changed file, by its current path. A file that was only moved has none. */
export type Changes = ReadonlyMap<string, readonly Lines[]>;

export interface Selection {
  readonly selected: readonly string[];
  /** The bugs of changed files that exceed the budget, nearest to a change first. */
  readonly deferred: readonly string[];
}

/** Typical CPU time to plant a bug, find it, and repeat the run without it. Measured times would make the selection vary. */
export function cpuSecondsOf({ foundBy }: Pick<Mutation, 'foundBy'>): number {
  return 'scenario' in foundBy ? 2 : 7;
}

/** Reads the output of `git diff --unified=0`. */
export function parseDiff(diff: string): Changes {
  const changes = new Map<string, Lines[]>();
  let lines: Lines[] = [];
  for (const [, file, start, count = '1'] of diff.matchAll(
    /^(?:diff --git .* b\/(.+)|@@ \S+ \+(\d+)(?:,(\d+))? @@)/gm,
  )) {
    if (file !== undefined) {
      lines = [];
      changes.set(file, lines);
      continue;
    }
    // A deletion has no lines of its own, so it counts as a change of the two around it.
    lines.push([Number(start), Number(start) + (count === '0' ? 1 : Number(count) - 1)]);
  }
  return changes;
}

/**
 * Selects bugs in changed files until the budget is spent, first those whose quoted text is nearest to a changed line.
 * If `changes` is unknown, every file counts as changed. The result depends only on the arguments.
 */
export function selectMutations(
  mutations: Readonly<Record<string, Omit<Mutation, 'rule'>>>,
  changes: Changes | undefined,
  sourceOf: (edit: Edit) => string,
  cpuSecondsMax: number,
): Selection {
  const distanceOf = (edit: Edit): number => distance(edit.find, sourceOf(edit), changes?.get(edit.file) ?? []);
  const ranked = Object.entries(mutations)
    .flatMap(([name, bug]) => {
      const distances = bug.edits.filter(({ file }) => changes?.has(file) ?? true).map(distanceOf);
      return distances.length === 0 ? [] : { name, bug, lines: Math.min(...distances), rank: hash('sha256', name) };
    })
    // The table is sorted by subsystem, so its order would give all ties to the first few subsystems.
    .sort((one, other) => one.lines - other.lines || (one.rank < other.rank ? -1 : 1));
  const [selected, deferred] = [[] as string[], [] as string[]];
  let cpuSeconds = 0;
  for (const { name, bug } of ranked) {
    cpuSeconds += cpuSecondsOf(bug);
    (cpuSeconds <= cpuSecondsMax ? selected : deferred).push(name);
  }
  return { selected, deferred };
}

/** In lines, and 0 if the quoted text itself has changed. */
function distance(quoted: string, source: string, changed: readonly Lines[]): number {
  const at = source.indexOf(quoted);
  if (at < 0) return 0;
  const first = source.slice(0, at).split('\n').length;
  const last = first + quoted.trimEnd().split('\n').length - 1;
  return Math.min(Number.MAX_SAFE_INTEGER, ...changed.map(([from, to]) => Math.max(0, from - last, first - to)));
}
