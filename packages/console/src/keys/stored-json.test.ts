import type { Entry } from '@meridian/client/api/types';
import { expect, it } from 'vitest';
import { parseResponse, storedJsonOf } from './stored-json.ts';

it('keeps the text of a value and of its siblings', () => {
  const texts = ['{"z":1.0,"20":"\\u00e9\\/","z":[]}', ' [ "],:\\"\\\\", {"value": {}} ]\r\n', '"siblings"', 'null'];
  const siblings = texts.map((text) => `{"region":"value","value":${text}}`).join(',');
  const entry = parseResponse(`{"key":"value","value":${texts[0]},"siblings":[${siblings}]}`) as Entry;
  expect([{ ...entry }, ...(entry.siblings ?? [])].map(storedJsonOf)).toEqual([texts[0], ...texts]);
});
