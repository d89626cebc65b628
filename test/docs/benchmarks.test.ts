import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const textOf = (page: string): string => readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8');
const tablesIn = (text: string): string[][] =>
  (text.match(/(^\|.*\n)+/gm) ?? []).map((table) => table.trim().split('\n'));
/** A rate as the README gives it: with two significant digits, because runs differ by half. */
const rounded = (rate: string): string =>
  Number(rate.replaceAll(',', '')).toLocaleString('en-US', { maximumSignificantDigits: 2 });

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

it('compares in the sentences of the README only rounded rates that share a row of the benchmarks', () => {
  const pairs = [...textOf('README.md').matchAll(/([\d,]*\d) against ([\d,]*\d)/g)];
  const measured = textOf('docs/reference/benchmarks.md')
    .replace(/ ±\d+%/g, '')
    .replace(/(?<=\| )\d[\d,]*(?= \|)/g, rounded);
  expect(pairs).not.toEqual([]);
  expect(pairs.map(([, ours, theirs]) => `| ${ours} | ${theirs} |`).filter((row) => !measured.includes(row))).toEqual(
    [],
  );
});

it("gives in the README the client's measured rates, rounded", () => {
  const sentences = /^## Performance\n\n(.*)/m.exec(textOf('README.md'))?.[1] ?? '';
  const [get, put] = ['get', 'put'].map(
    (call) =>
      measuredTables
        .flat()
        .find((row) => row.startsWith(`| \`${call}\`, 32 in flight |`))
        ?.match(/\d+,\d+/g)
        ?.map(rounded) ?? [],
  );
  expect(sentences.match(/\d+,\d+/g)).toEqual([0, 1, 2].flatMap((column) => [get?.[column], put?.[column]]));
});
