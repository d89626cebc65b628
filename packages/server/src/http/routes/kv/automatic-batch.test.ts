import { expect, it } from 'vitest';
import { stub } from '../../../node/store/context.testing.ts';
import { checkAutomaticBatch } from './automatic-batch.ts';

it('rejects an automatic batch in a strong namespace', () => {
  expect(() => checkAutomaticBatch(stub({ mode: 'strong', placement: 'all' }), 'us', false)).toThrow(
    'eventual namespace',
  );
});

it.each([
  ['us', 'all', true],
  ['us', { us: 1 }, true],
  ['us', { us: 0, eu: 1 }, false],
  ['us', { eu: 1 }, false],
  ['constructor', { eu: 1 }, false],
])(
  'accepts writes anywhere, but reads only near a replica: in %s with the placement %j',
  (region, placement, mayRead) => {
    const check = (isReadOnly: boolean) => () =>
      checkAutomaticBatch(stub({ mode: 'eventual', placement }), region, isReadOnly);
    expect(check(false)).not.toThrow();
    if (mayRead) expect(check(true)).not.toThrow();
    else expect(check(true)).toThrow('need a replica in this region');
  },
);
