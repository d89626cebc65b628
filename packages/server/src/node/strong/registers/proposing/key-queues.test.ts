import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../../../test/simulation/ports/virtual-time.ts';
import { codeOf } from '../../../cluster.testing.ts';
import { Deadline } from '../../../runtime/deadline.ts';
import { KeyQueues } from './key-queues.ts';

const KEY = 'shop.1\0key' as RecordKey;
const OTHER = 'shop.1\0other' as RecordKey;

const after = (time: VirtualTime, timeoutMs: number) => new Deadline(new ProcessClock(time, 0), timeoutMs);

/** Runs `play` as virtual time passes. */
async function onQueues(
  play: (queues: KeyQueues, time: VirtualTime) => Promise<void>,
  replicas = { roundMs: 0, ensureReachable: (): void => undefined },
): Promise<void> {
  const time = new VirtualTime();
  const queues = new KeyQueues(new ProcessClock(time, 0), () => replicas);
  let isDone = false;
  const played = play(queues, time).finally(() => {
    isDone = true;
  });
  // Awaited below; a failure before that is no unhandled one.
  played.catch(() => undefined);
  // Something is always to come.
  void time.sleep(1_000_000);
  await time.run(() => isDone);
  await played;
}

describe('changes of one key', () => {
  it('run one after another in their order, while those of other keys run too', () =>
    onQueues(async (queues, time) => {
      const events: string[] = [];
      const work = (name: string, ms: number) => async (): Promise<void> => {
        events.push(`${name} begins`);
        await time.sleep(ms);
        events.push(`${name} ends`);
      };
      await Promise.all([
        queues.run(KEY, after(time, 1_000), work('first', 30)),
        queues.run(KEY, after(time, 1_000), work('second', 1)),
        queues.run(OTHER, after(time, 1_000), work('other', 1)),
        queues.run(KEY, after(time, 1_000), work('third', 1)),
      ]);
      expect(events).toEqual([
        'first begins',
        'other begins',
        'other ends',
        'first ends',
        'second begins',
        'second ends',
        'third begins',
        'third ends',
      ]);
    }));

  it('continue after one that failed', () =>
    onQueues(async (queues, time) => {
      const failed = queues.run(KEY, after(time, 1_000), async () => {
        await time.sleep(1);
        throw new Error('no');
      });
      const next = queues.run(KEY, after(time, 1_000), () => Promise.resolve('next'));
      await expect(failed).rejects.toThrow('no');
      expect(await next).toBe('next');
      const thrown = queues.run(KEY, after(time, 1_000), () => {
        throw new Error('at once');
      });
      await expect(thrown).rejects.toThrow('at once');
      expect(await queues.run(KEY, after(time, 1_000), () => Promise.resolve('last'))).toBe('last');
    }));

  it('are skipped if their time runs out while they wait', () =>
    onQueues(async (queues, time) => {
      let isBegun = false;
      const first = queues.run(KEY, after(time, 1_000), () => time.sleep(300));
      const late = queues.run(KEY, after(time, 100), async () => {
        isBegun = true;
      });
      const last = queues.run(KEY, after(time, 1_000), () => Promise.resolve(time.nowMs));
      expect(await codeOf(late)).toBe('RATE_LIMITED');
      expect(time.nowMs).toBeCloseTo(100, 5);
      await first;
      expect(await last).toBe(300);
      expect(isBegun).toBe(false);
    }));

  it('report why no change is possible, if their time runs out', () =>
    onQueues(
      async (queues, time) => {
        const first = queues.run(KEY, after(time, 1_000), () => time.sleep(300));
        const late = queues.run(KEY, after(time, 100), () => Promise.resolve());
        expect(await codeOf(late)).toBe('QUORUM_UNAVAILABLE');
        await first;
      },
      {
        roundMs: 0,
        ensureReachable: () => {
          throw new MeridianError('QUORUM_UNAVAILABLE', 'required 2, reached 1');
        },
      },
    ));

  it('do not begin without time for a round, and blame the changes before them, not the replicas', () =>
    onQueues(
      async (queues, time) => {
        const begun: number[] = [];
        const change = (timeoutMs: number) =>
          codeOf(
            queues.run(KEY, after(time, timeoutMs), () => {
              begun.push(timeoutMs);
              return Promise.reject(new MeridianError('QUORUM_UNAVAILABLE', 'required 2, reached 0'));
            }),
          );
        const first = queues.run(KEY, after(time, 1_000), () => time.sleep(300));
        expect(await Promise.all([change(390), change(391)])).toEqual(['RATE_LIMITED', 'RATE_LIMITED']);
        expect(begun).toEqual([391]);
        await first;
      },
      { roundMs: 90, ensureReachable: () => undefined },
    ));

  it('are rejected when too many wait', () =>
    onQueues(async (queues, time) => {
      let done = 0;
      const first = queues.run(KEY, after(time, 10_000), () => time.sleep(100));
      const waiting = Array.from({ length: 1_000 }, () =>
        queues.run(KEY, after(time, 10_000), async () => {
          done += 1;
        }),
      );
      expect(await codeOf(queues.run(KEY, after(time, 10_000), () => Promise.resolve()))).toBe('RATE_LIMITED');
      expect(await queues.run(OTHER, after(time, 10_000), () => Promise.resolve('other'))).toBe('other');
      await Promise.all([first, ...waiting]);
      expect(done).toBe(1_000);
      expect(await queues.run(KEY, after(time, 10_000), () => Promise.resolve('room again'))).toBe('room again');
    }));

  it('are rejected when all waiting changes together hold too many bytes', () =>
    onQueues(async (queues, time) => {
      const MIB = 1024 * 1024;
      const keyOf = (at: number) => `${KEY}-${at % 7}` as RecordKey;
      const held = Array.from({ length: 32 }, (_none, at) =>
        queues.run(keyOf(at), after(time, 1_000), () => time.sleep(10), { bytes: 8 * MIB }),
      );
      expect(await codeOf(queues.run(OTHER, after(time, 1_000), () => Promise.resolve(), { bytes: MIB }))).toBe(
        'RATE_LIMITED',
      );
      expect(
        await queues.run(OTHER, after(time, 1_000), () => Promise.resolve('a small one'), { bytes: 8 * 1024 }),
      ).toBe('a small one');
      expect(await queues.run(OTHER, after(time, 1_000), () => Promise.resolve('a delete'))).toBe('a delete');
      await Promise.all(held);
      // Room again, also of what has failed or never had its turn.
      const first = queues.run(KEY, after(time, 1_000), () => time.sleep(100), { bytes: 200 * MIB });
      const late = queues.run(KEY, after(time, 10), () => Promise.resolve(), { bytes: 200 * MIB });
      expect(await codeOf(late)).toBe('RATE_LIMITED');
      await first;
      await codeOf(queues.run(KEY, after(time, 1_000), () => Promise.reject(new Error('no')), { bytes: 256 * MIB }));
      expect(await queues.run(KEY, after(time, 1_000), () => Promise.resolve('all of it'), { bytes: 256 * MIB })).toBe(
        'all of it',
      );
    }));

  it('can make those along that wait next, if these have about as much time', () =>
    onQueues(
      async (queues, time) => {
        const turns: string[][] = [];
        const add = (name: string, deadline = after(time, 1_000)) =>
          queues.run(
            KEY,
            deadline,
            async () => {
              const others = queues.takeBatchableChanges<string, string>(KEY, deadline, 3);
              turns.push([name, ...others.map(({ change }) => change)]);
              for (const { change, settle } of others) settle(Promise.resolve(`${change} with ${name}`));
              await time.sleep(10);
              return name;
            },
            { change: name, bytes: 100 },
          );
        const alone = (name: string) => queues.run(KEY, after(time, 1_000), () => Promise.resolve(name));
        const first = add('a');
        const rest = [
          add('b'),
          add('c'),
          add('d'),
          add('e'),
          add('f'),
          alone('g'),
          add('h'),
          add('i', after(time, 9_000)),
        ];
        expect(await Promise.all([first, ...rest])).toEqual([
          ...['a', 'b', 'c with b', 'd with b', 'e with b', 'f', 'g', 'h', 'i'],
        ]);
        expect(turns).toEqual([['a'], ['b', 'c', 'd', 'e'], ['f'], ['h'], ['i']]);
      },
      { roundMs: 5, ensureReachable: () => undefined },
    ));
});
