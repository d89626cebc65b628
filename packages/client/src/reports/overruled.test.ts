import { expect, it } from 'vitest';
import { overruledSentences } from './overruled.ts';

it('has one sentence for each write that has lost', () => {
  const removal = (name: string) => ({ path: [name], region: 'eu', time: 'noon' });
  expect(
    overruledSentences([removal('a'), { path: [], region: null, time: 'noon' }, removal('b')], (time) => `at ${time}`),
  ).toEqual([
    'A removal of the fields a and b in eu (at noon) was overruled by a concurrent write.',
    'A delete of this key in a removed region (at noon) was overruled by a concurrent write.',
  ]);
});
