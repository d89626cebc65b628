// How long the files of a tier take, so that progress is a share of time: the slowest files start first.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Seconds by path. `*` is the mean of the files that are not listed. */
export type ExpectedTimes = Readonly<Record<string, number>>;

const FILES_LISTED = 60;
/** A file that takes longer than expected counts with this share until it ends. */
const RUNNING_SHARE_MAX = 0.9;

const fileOf = (tier: string): string => join(import.meta.dirname, `times-${tier}.json`);

export function readExpectedTimes(tier: string): ExpectedTimes | undefined {
  return existsSync(fileOf(tier)) ? JSON.parse(readFileSync(fileOf(tier), 'utf8')) : undefined;
}

export function recordTimes(tier: string, seconds: ReadonlyMap<string, number>): void {
  const slowestFirst = [...seconds].sort(([, a], [, b]) => b - a);
  const others = slowestFirst.slice(FILES_LISTED);
  const mean = others.reduce((sum, [, each]) => sum + each, 0) / Math.max(1, others.length);
  const rows = [['*', mean] as const, ...slowestFirst.slice(0, FILES_LISTED).sort(([a], [b]) => a.localeCompare(b))];
  const times = Object.fromEntries(rows.map(([file, each]) => [file, Number(each.toPrecision(2))]));
  writeFileSync(fileOf(tier), `${JSON.stringify(times, null, 2)}\n`);
}

export interface FileProgress {
  readonly path: string;
  readonly runningSeconds: number;
  readonly isDone: boolean;
}

/** Returns the share of the expected time that is done, from 0 to 1. */
export function shareDone(times: ExpectedTimes, files: readonly FileProgress[]): number {
  let [done, total] = [0, 0];
  for (const { path, runningSeconds, isDone } of files) {
    const expected = times[path] ?? times['*'] ?? 1;
    total += expected;
    done += isDone ? expected : Math.min(runningSeconds, expected * RUNNING_SHARE_MAX);
  }
  return done / total;
}
