import { describe, expect, it } from 'vitest';
import { StoreFailedError } from '../../ports/store.ts';
import { recordedLog } from '../recorded-log.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { noReplicaRespondedInTime } from './errors.ts';
import { Job, type JobDefinition, type PassResult } from './job.ts';

const [SECOND, MINUTE] = [1_000, 60_000];
const BROKEN = new StoreFailedError('cannot write /data/secret');
const EVERY_10_S = { everyMs: () => 10 * SECOND };

interface Scene {
  readonly job: Job;
  /** What the next pass does. */
  readonly next: { isDue: boolean; takesMs: number; end: PassResult | Error };
  /** The seconds at which passes began. */
  readonly starts: number[];
  readonly lines: readonly object[];
  /** Lets time pass, with a tick at the end of each second. */
  readonly wait: (seconds: number) => Promise<void>;
}

function onJob(work: Partial<JobDefinition>, play: (scene: Scene) => Promise<void>): Promise<void> {
  return onStore(async ({ clock, time }) => {
    const [log, firstMs] = [recordedLog(), clock.monotonicMs()];
    const next: Scene['next'] = { isDue: true, takesMs: 0, end: {} };
    const starts: number[] = [];
    const pass = async (): Promise<PassResult> => {
      starts.push(Math.round((clock.monotonicMs() - firstMs) / SECOND));
      if (next.takesMs > 0) await time.sleep(next.takesMs);
      if (next.end instanceof Error) throw next.end;
      return next.end;
    };
    const job = new Job({ clock, log }, { name: 'test', isDue: () => next.isDue, pass, ...work });
    const wait = async (seconds: number): Promise<void> => {
      for (let second = 0; second < seconds; second++) {
        await time.sleep(SECOND);
        job.onTick();
      }
    };
    job.start();
    await play({ job, next, starts, lines: log.lines, wait });
  });
}

describe('a job', () => {
  it.each<[string, Partial<JobDefinition>, Partial<Scene['next']>, number[]]>([
    ['rests between its passes', EVERY_10_S, { takesMs: 2_000 }, [10, 22, 34]],
    ['may begin sooner', { ...EVERY_10_S, firstDelayMs: () => SECOND }, {}, [1, 11, 21, 31]],
    ['runs one pass at a time', {}, { takesMs: 14_500 }, [1, 16, 31]],
    ['makes the pause that a pass asks for', {}, { end: { pauseMs: 19_500 } }, [1, 21]],
    [
      'rests longer after a slow pass',
      EVERY_10_S,
      { takesMs: 2_000, end: { pace: { share: 0.1, pauseMsMax: MINUTE } } },
      [10, 32],
    ],
    ['limits that rest', EVERY_10_S, { takesMs: 2_000, end: { pace: { share: 0.1, pauseMsMax: 15_000 } } }, [10, 27]],
    [
      'backs off up to a limit',
      { ...EVERY_10_S, retryMs: { min: 2_000, max: 8_000 } },
      { end: BROKEN },
      [10, 12, 16, 24, 32],
    ],
    ['does nothing at a tick unless work is due', {}, { isDue: false }, []],
    ['does nothing at its time unless work is due', EVERY_10_S, { isDue: false }, []],
  ])('%s', (_name, work, given, expected) =>
    onJob(work, async ({ next, starts, wait }) => {
      Object.assign(next, given);
      await wait(35);
      expect(starts).toEqual(expected);
    }),
  );

  it.each([5, 12])('begins and logs nothing after a stop at second %i', (seconds) =>
    onJob(EVERY_10_S, async ({ job, next, starts, lines, wait }) => {
      Object.assign(next, { takesMs: 5_000, end: BROKEN });
      await wait(seconds);
      job.stop();
      await wait(30);
      job.run();
      expect([starts, lines]).toEqual([seconds > 10 ? [10] : [], []]);
    }),
  );

  it('runs on demand during a pause, but not beside a pass, and counts the next pause from there', () =>
    onJob(EVERY_10_S, async ({ job, next, starts, wait }) => {
      next.takesMs = 15_000;
      job.run();
      job.run();
      await wait(30);
      expect(starts).toEqual([0, 25]);
    }));

  it.each<[string, Partial<JobDefinition>, Partial<Scene['next']>, boolean]>([
    ['succeeds', {}, {}, false],
    ['hangs', {}, { takesMs: 60 * MINUTE }, true],
    ['never finishes', {}, { end: { isUnfinished: true } }, true],
    ['may take long', { behindAfterMs: 60 * MINUTE }, { takesMs: 60 * MINUTE }, false],
    ['may take long, but fails', { behindAfterMs: 60 * MINUTE }, { end: BROKEN }, true],
    ['may fail', { isOptional: true }, { end: BROKEN }, false],
  ])('knows after five minutes whether it is behind if it %s', (_name, work, given, isBehind) =>
    onJob(work, async ({ job, next, wait }) => {
      Object.assign(next, given);
      await wait(295);
      expect(job.status().isBehind).toBe(false);
      await wait(15);
      expect(job.status().isBehind).toBe(isBehind);
    }),
  );

  it.each([
    [{ end: {} }, expect.any(Number)],
    [{ isDue: false }, null],
  ])('recovers with %j, and keeps its last error, without the path', (change, lastSuccessAgeMs) =>
    onJob(EVERY_10_S, async ({ job, next, wait }) => {
      next.end = BROKEN;
      await wait(320);
      expect(job.status()).toMatchObject({ state: 'failing', backlog: 1, isBehind: true });
      Object.assign(next, change);
      await wait(5);
      const lastError = 'the store has failed';
      expect(job.status()).toMatchObject({ state: 'idle', backlog: 0, isBehind: false, lastError, lastSuccessAgeMs });
    }),
  );

  it.each([
    [BROKEN, ['warn', 'warn', 'warn', 'warn']],
    [noReplicaRespondedInTime(), ['debug', 'debug', 'warn', 'warn']],
  ])('logs ever fewer failures of the kind %s', (error, levels) =>
    onJob({}, async ({ next, lines, wait }) => {
      next.end = error;
      await wait(35);
      expect(lines).toMatchObject(levels.map((level, at) => ({ level, times: 2 ** at, reason: error.message })));
    }),
  );

  it('counts items that run side by side, and backs off if one fails', () =>
    onJob({}, async ({ job }) => {
      const items = [job.runItem(() => Promise.resolve()), job.runItem(() => Promise.reject<void>(BROKEN))];
      expect(job.runningCount).toBe(2);
      await Promise.all(items);
      expect([job.runningCount, job.mayRun, job.status().failures]).toEqual([0, false, 1]);
    }));
});
