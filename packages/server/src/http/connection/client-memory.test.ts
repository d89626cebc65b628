import { describe, expect, it } from 'vitest';
import { SharedBudget } from './client-memory.ts';

describe('room that clients share', () => {
  /** Lets the client take as much as it gets, one byte at a time. */
  function fill(room: SharedBudget, client: string): number {
    let taken = 0;
    for (; room.hasRoomFor(client, 1); taken++) room.take(client, 1);
    return taken;
  }

  it('is never used up by one of them', () => {
    const room = new SharedBudget(1_200);
    expect(fill(room, 'greedy')).toBe(600);
    expect([fill(room, 'second'), fill(room, 'third')]).toEqual([300, 150]);
    expect(room.hasRoomFor('new', 100)).toBe(true);
  });

  it('is free again when it is released', () => {
    const room = new SharedBudget(1_000);
    room.take('one', 400);
    expect(room.hasRoomFor('one', 200)).toBe(true);
    expect(room.hasRoomFor('one', 201)).toBe(false);
    room.release('one', 400);
    expect([room.bytes, room.hasRoomFor('one', 1_000)]).toEqual([0, true]);
  });
});
