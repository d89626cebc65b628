import { expect, it } from 'vitest';
import { parseDeadRowCursor } from './dead-place.ts';

it.each(['', '5', '-5/7', '5/7/9', '5.5/7', `${'9'.repeat(17)}/7`])('"%s" is no place among dead rows', (place) => {
  expect(() => parseDeadRowCursor(place)).toThrow(RangeError);
});
