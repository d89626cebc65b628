import { expect, it } from 'vitest';
import { vector } from '../../record/entries/record.testing.ts';
import { coversSession, SETTLED, withoutSettled } from './session.ts';

it('replaces only the settled writes of a token', () => {
  const token = vector({ 'us.a': 5, 'eu.a': 7 });
  expect(withoutSettled(token, vector({ 'us.a': 5, 'eu.a': 6 }))).toEqual(vector({ 'eu.a': 7, [SETTLED]: 1 }));
  expect(withoutSettled(token, vector({ 'us.a': 4 }))).toEqual(token);
});

it('a replica that lacks the settled writes serves no session that depends on them', () => {
  const serves = (applied: number) =>
    coversSession(
      () => applied,
      vector({ [SETTLED]: 1 }),
      () => false,
    );
  expect([serves(0), serves(1)]).toEqual([false, true]);
});
