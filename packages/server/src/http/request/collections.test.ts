import { runToCompletion } from '@meridian/core/base/coroutine';
import { expect, it } from 'vitest';
import { checkCollection } from './collections.ts';

it.each(['{"a":true', '{"a":true}x', '{"a":true,"b":false}'])('rejects %s as a set', (text) => {
  expect(() => runToCompletion(checkCollection(Buffer.from(text), 'set'))).toThrow('A set must be');
});
