import { expect, it } from 'vitest';
import { BatchTrigger } from './batch-trigger.ts';

/** Each text is a turn of the event loop, and each letter a question of the request with that name. Capital letters are writes. */
function turnsThatSend(turns: readonly string[], turnMs: number): readonly number[] {
  const due: (() => void)[] = [];
  const sent: number[] = [];
  let turn = 0;
  const clock = { soon: (fire: () => void) => void due.push(fire), monotonicMs: () => turn * turnMs };
  const gathering = new BatchTrigger(clock, () => sent.push(turn));
  for (; turn < turns.length || due.length > 0; turn++) {
    for (const name of turns[turn] ?? '') gathering.onQuestion(name, name === name.toUpperCase());
    for (const fire of due.splice(0)) fire();
  }
  return sent;
}

it.each([
  ['writes wait until a turn brings no more', ['AB', 'C', 'D'], 0, [3]],
  ['a lone client never waits, even with several keys', ['A', 'BBB', 'C'], 0, [0, 1, 2]],
  ['a single write waits only right after a shared round', ['AB', '', 'C', '', 'D'], 0, [1, 3, 4]],
  ['reads do not wait for each other', ['ab', 'cd'], 0, [0, 1]],
  ['reads hold up no writes', ['AB', 'c', 'd'], 0, [1, 2]],
  ['an endless stream of writes is sent every nine turns', Array(18).fill('AB'), 0, [8, 17]],
  ['long turns end the wait early', Array(4).fill('AB'), 50, [1, 3]],
])('%s', (_name, turns, turnMs, sent) => {
  expect(turnsThatSend(turns, turnMs)).toEqual(sent);
});
