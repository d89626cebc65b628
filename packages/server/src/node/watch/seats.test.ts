import { expect, it } from 'vitest';
import { Seats } from './seats.ts';
import type { Watcher } from './watcher.ts';

const LIMITED = expect.objectContaining({ code: 'RATE_LIMITED' });

function seat(seats: Seats, namespace: string): Watcher {
  const watcher = { namespace, fail: (): void => seats.remove(watcher) } as unknown as Watcher;
  seats.add(watcher);
  return watcher;
}

it('takes the latest seats from the namespace with most, until each has its share', () => {
  const seats = new Seats(3);
  const [first, second] = Array.from({ length: 3 }, () => seat(seats, 'busy'));
  expect(() => seat(seats, 'busy')).toThrow(LIMITED);
  const quiet = seat(seats, 'quiet');
  expect(() => seat(seats, 'quiet')).toThrow(LIMITED);
  expect([...seats.watchers()]).toEqual([first, second, quiet]);
});

it('counts waiting reads too, and gets each seat back once', () => {
  const seats = new Seats(2);
  const [watcher, read] = [seat(seats, 'shop'), seats.addPolling('shop')];
  expect(() => seats.addPolling('shop')).toThrow(LIMITED);
  seats.remove(watcher);
  seats.remove(watcher);
  expect(seats.taken).toBe(1);
  read.close();
  expect(seats.taken).toBe(0);
});
