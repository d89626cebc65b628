import { expect, it } from 'vitest';
import { buildFieldPath, isFieldPath, parseFieldPath } from './paths.ts';

it('keeps any names apart', () => {
  const names = ['a""b', '', '\\', 'ä'];
  expect(parseFieldPath(buildFieldPath('json', names))).toEqual(names);
});

it('takes only the paths that a node would write', () => {
  const valid = ['j"a""b"', 'h"a"', 's""'];
  expect([...valid, '', 'j', 'x"a"', 'h"a""b"', 'j"a', 'j"\\u0061"'].filter(isFieldPath)).toEqual(valid);
});
