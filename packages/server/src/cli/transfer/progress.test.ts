import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { expect, it, vi } from 'vitest';
import { stopTime } from '../fixtures.testing.ts';
import { startProgress } from './progress.ts';

function started(isTTY: boolean) {
  stopTime();
  const stderr = Object.assign(new PassThrough({ encoding: 'utf8' }), { isTTY, columns: 80 });
  const signals = new EventEmitter();
  const progress = startProgress({ stderr, signals }, 'import', 100, { json: true });
  vi.advanceTimersByTime(10_000);
  progress.update(25, 50);
  return { progress, stderr, signals };
}

it('shows the bar again below a message, with the time that is left', () => {
  const { progress, stderr, signals } = started(true);
  progress.whileHidden(() => stderr.write('message\n'));
  progress.stop();
  expect(stderr.read()).toMatch(/\[2Kmessage\n.*25% · 50 rows · 5\/s · 30 s left/s);
  expect(signals.eventNames()).toEqual([]);
});

it('gives a script no second line within five seconds', () => {
  const { progress, stderr } = started(false);
  vi.advanceTimersByTime(4_999);
  progress.update(30, 60);
  expect(JSON.parse(stderr.read())).toEqual({ note: 'import 50 rows (25%), 5/s' });
});
