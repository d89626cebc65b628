import { describe, expect, it } from 'vitest';
import { scenario, seeds } from './mutation.ts';
import { type Changes, cpuSecondsOf, parseDiff, selectMutations } from './selection.ts';

const SOURCE = Array.from({ length: 600 }, (_none, at) => `line ${at + 1};\n`).join('');
const edit = (file: string, find: string) => ({ file, find, replacement: '' });
const foundBy = scenario('any', 'any');
const BUGS = {
  top: { foundBy, edits: [edit('a.ts', 'line 1;')] },
  middle: { foundBy, edits: [edit('a.ts', 'line 50;\nline 51;\nline 52;\n')] },
  below: { foundBy, edits: [edit('a.ts', 'line 53;')] },
  elsewhere: { foundBy, edits: [edit('b.ts', 'line 52;')] },
  twoFiles: { foundBy, edits: [edit('c.ts', 'line 52;'), edit('a.ts', 'line 200;')] },
};
const MANY = Object.fromEntries(
  Array.from({ length: 500 }, (_none, at) => [`bug-${at}`, { foundBy, edits: [edit('a.ts', `line ${at + 1};`)] }]),
);

/** The budget is that of so many bugs that scenarios find. */
const select = (bugs: Parameters<typeof selectMutations>[0], changes: Changes | undefined, scenarios: number) =>
  selectMutations(bugs, changes, () => SOURCE, scenarios * cpuSecondsOf({ foundBy }));

describe('the planted bugs that CI selects', () => {
  it('are those of changed files, nearest to a change first', () => {
    expect(select(BUGS, new Map([['a.ts', [[52, 52]]]]), 3)).toEqual({
      selected: ['middle', 'below', 'top'],
      deferred: ['twoFiles'],
    });
    expect(select(BUGS, new Map([['a.ts', [[53, 60]]]]), 2).selected).toEqual(['below', 'middle']);
  });

  it('are ranked by the nearest of their edits', () => {
    const changes: Changes = new Map([
      ['a.ts', [[3, 3]]],
      ['c.ts', [[52, 52]]],
    ]);
    expect(select(BUGS, changes, 2).selected).toEqual(['twoFiles', 'top']);
  });

  it('include those of a file that was only moved, after all others', () => {
    const changes: Changes = new Map([
      ['b.ts', []],
      ['c.ts', [[600, 600]]],
    ]);
    expect(select(BUGS, changes, 9)).toEqual({ selected: ['twoFiles', 'elsewhere'], deferred: [] });
  });

  it('are fewer if they need a seed, which costs more than a scenario', () => {
    const bugs = { ...BUGS, top: { ...BUGS.top, foundBy: seeds('any') } };
    expect(select(bugs, new Map([['a.ts', [[1, 1]]]]), 4).selected).toEqual(['top']);
  });

  it('are none if nothing has changed', () => {
    expect(select(BUGS, new Map(), 9)).toEqual({ selected: [], deferred: [] });
  });

  it.each<[string, Changes | undefined]>([
    ['after a change of every line', new Map([['a.ts', [[1, 600]]]])],
    ['without a history', undefined],
  ])('stay within the budget %s, and do not depend on the order of the table', (_when, changes) => {
    const { selected, deferred } = select(MANY, changes, 30);
    expect(selected).toHaveLength(30);
    expect([...selected, ...deferred].sort()).toEqual(Object.keys(MANY).sort());
    expect(select(Object.fromEntries(Object.entries(MANY).reverse()), changes, 30).selected).toEqual(selected);
  });
});

it('a diff gives the changed lines of each file under its new path', () => {
  const diff = `diff --git a/a.ts b/a.ts
--- a/a.ts
+++ b/a.ts
@@ -3 +3 @@ function f() {
-old
+@@ -1 +99 @@
@@ -8,0 +9,2 @@
+one
+two
@@ -20,2 +21,0 @@
-one
-two
diff --git a/old.ts b/lib/new.ts
rename from old.ts
rename to lib/new.ts
`;
  expect(Object.fromEntries(parseDiff(diff))).toEqual({
    'a.ts': [
      [3, 3],
      [9, 10],
      [21, 22],
    ],
    'lib/new.ts': [],
  });
});
