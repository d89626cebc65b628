import type { Sequence } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { CaughtUpTime } from './caught-up-time.ts';

const at = (sequence: number): Sequence => sequence as Sequence;

describe('the time as of which a node knows every commit', () => {
  it('is the latest report that the store has not gone beyond what was delivered', () => {
    const time = new CaughtUpTime(100);
    expect(time.asOfMs(at(5))).toBe(100);
    time.recordReport(at(5), 200, at(5));
    time.recordReport(at(4), 150, at(5));
    expect(time.asOfMs(at(5))).toBe(200);
  });

  it('waits until the commits up to the reported sequence are delivered', () => {
    const time = new CaughtUpTime(0);
    time.recordReport(at(8), 200, at(5));
    expect(time.asOfMs(at(7))).toBe(0);
    expect(time.asOfMs(at(8))).toBe(200);
  });

  it('advances even if commits are made faster than they are delivered', () => {
    const time = new CaughtUpTime(0);
    for (let ms = 100; ms <= 1_000; ms += 100) time.recordReport(at(ms), ms, at(ms - 250));
    expect(time.asOfMs(at(750))).toBeGreaterThanOrEqual(500);
  });

  it('does not wait for commits that the database has lost', () => {
    const time = new CaughtUpTime(0);
    time.recordReport(at(8), 200, at(5));
    time.dropAwaitedReport();
    time.recordReport(at(6), 300, at(6));
    expect(time.asOfMs(at(6))).toBe(300);
  });
});
