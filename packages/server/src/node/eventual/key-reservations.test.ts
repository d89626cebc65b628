import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, optionsOf } from '../cluster.testing.ts';
import { startRequest } from '../runtime/deadline.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { KeyReservations } from './key-reservations.ts';

function turnsAt({ clock }: StoreAlone, isVerified = true) {
  const [turns, key] = [
    new KeyReservations(stub({ clock, status: statusWith(() => ({ isVerified })) })),
    storedKey('a'),
  ];
  const request = (more = {}) => startRequest(clock, optionsOf({ timeoutMs: 9_000, ...more }));
  return {
    take: () => turns.takeOnThisNode('mine', [key], request()),
    /** Resolves with the time of the write, unless it has an error. */
    write: (more = {}, error?: Error) =>
      turns.whenUnreserved([{ key }], request(more), async () => [error ?? clock.monotonicMs()]),
  };
}

describe('a reservation on a key', () => {
  it.each([
    [0, 1_000],
    [1, 1_700],
    [5, 2_100],
  ])('whose client reads %i more times holds up a writer for %i ms', (reads, untilMs) =>
    onStore(async (alone) => {
      const { take, write } = turnsAt(alone);
      await take();
      const written = write();
      for (let read = 0; read < reads; read++) await alone.time.sleep(700).then(take);
      expect(await written).toEqual([untilMs]);
    }),
  );

  it.each([
    [undefined, 0],
    [new Error('conflict'), 1_000],
  ])('ends with its write, unless that fails: %s', (error, untilMs) =>
    onStore(async (alone) => {
      const { take, write } = turnsAt(alone);
      await take();
      await write({ reservationName: 'mine' }, error);
      expect(await write()).toEqual([untilMs]);
    }),
  );

  it('lets no write through whose time is over, or whose store was blocked meanwhile', () =>
    onStore(async (alone) => {
      const { take, write } = turnsAt(alone, false);
      await take();
      expect(await Promise.all([write({ timeoutMs: 1_000 }), write()].map(codeOf))).toEqual([
        'RATE_LIMITED',
        'STORE_UNAVAILABLE',
      ]);
    }));
});
