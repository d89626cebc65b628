import { expect, it } from 'vitest';
import { key } from '../../../../../test/conformance/store/moves.ts';
import { isStorableKey, KEY_BYTES_MAX, readSequence, writeSequence, writeText } from './key-codec.ts';

it.each(['ab', 'ä'])('limits keys and texts such as "%s" by their bytes', (twoBytes) => {
  const longest = twoBytes.repeat(KEY_BYTES_MAX / 2);
  expect([isStorableKey(key(longest)), isStorableKey(key(`${longest}a`))]).toEqual([true, false]);
  const target = Buffer.from('---');
  expect([writeText(twoBytes, target, 1), target.toString()]).toEqual([3, `-${twoBytes}`]);
  expect(() => writeText(twoBytes, target, 2)).toThrow('does not fit');
});

it('keeps sequences beyond 32 bits', () => {
  const target = Buffer.alloc(8);
  writeSequence(Number.MAX_SAFE_INTEGER, target, 0);
  expect([target.toString('hex'), readSequence(target, 0)]).toEqual(['001fffffffffffff', Number.MAX_SAFE_INTEGER]);
});
