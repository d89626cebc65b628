import { expect, it } from 'vitest';
import { answer } from '../http/responses.testing.ts';
import { splitBatchResponse } from './batch-results.ts';

const REGION = { 'meridian-region': 'us' };
const results = [{ status: 200, context: 'c', etag: 'e', servedIn: 'eu' }, { status: 404 }];

it.each([
  ['another status', answer(502, { results }, REGION)],
  ['no region', answer(200, { results })],
  ['too few results', answer(200, { results: results.slice(1) }, REGION)],
  ['a result without a status', answer(200, { results: [results[0], {}] }, REGION)],
])('takes no results from a response with %s', (_what, response) => {
  expect(splitBatchResponse(response, 2)).toBeUndefined();
});

it('gives each call the headers of its own result', () => {
  const names = ['meridian-context', 'etag', 'meridian-region', 'meridian-ticket'];
  const responses = splitBatchResponse(answer(200, { results }, REGION), 2);
  expect(responses?.map(({ headers }) => names.map((name) => headers.get(name)))).toEqual([
    ['c', '"e"', 'eu', null],
    [null, null, 'us', null],
  ]);
});
