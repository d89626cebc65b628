import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const textOf = (page: string): string => readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8');
const tablesIn = (text: string): string[][] =>
  (text.match(/(^\|.*\n)+/gm) ?? []).map((table) => table.trim().split('\n'));

const measuredTables = tablesIn(textOf('docs/reference/benchmarks.md'));
const [[heading, , defaultMode, ...versusEtcd] = []] = tablesIn(
  /^## Performance\n(.*?)^## /ms.exec(textOf('README.md'))?.[1] ?? '',
);

it('compares with etcd in the README only by rows of the benchmarks, under the same heading', () => {
  expect(versusEtcd).not.toEqual([]);
  expect(measuredTables.find(([first]) => first === heading)).toEqual(expect.arrayContaining(versusEtcd));
});

it('gives in the README the measured latency of the default mode', () => {
  const eventual = measuredTables.flat().find((row) => row.startsWith('| `eventual` |'));
  expect(eventual).toBeDefined();
  expect(defaultMode?.match(/[\d.]+/g)).toEqual(eventual?.match(/[\d.]+/g));
});
