import { ERRORS } from '@meridian/core/base/errors';
import { openHttp } from '@meridian/server/http/http.testing';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { apiChanges } from './api-changes.ts';
import { expectOnlyListedBreaks, expectStepsToWork } from './breaks.ts';
import type { OpenApi } from './openapi.ts';
import { NEWEST, releasedText } from './releases.ts';

/** Generators name their types and methods by these. */
function namesIn({ paths, components }: OpenApi): readonly string[] {
  return [
    ...Object.keys(components?.schemas ?? {}),
    ...Object.entries(paths).flatMap(([path, operations]) =>
      Object.entries(operations).map(([method, { operationId }]) => `${method} ${path}: ${operationId}`),
    ),
  ];
}

it(`the HTTP API has the routes, fields and names of ${NEWEST}`, async () => {
  const opened = await openHttp({ withWan: true });
  const today = (await opened.call('GET', '/openapi.json')).json() as OpenApi;
  const released = JSON.parse(releasedText(NEWEST, 'openapi.json')) as OpenApi;
  expect(Object.keys(released.paths).length).toBeGreaterThan(20);
  const names = namesIn(today);
  const lostNames = namesIn(released).filter((name) => !names.includes(name));
  expectOnlyListedBreaks('HTTP API', [...apiChanges(released, today), ...lostNames]);
});

it(`the errors of ${NEWEST} have their status and advice`, () => {
  const released = Object.entries(parse(releasedText(NEWEST, 'errors.yaml')) as Readonly<Record<string, object>>);
  return expectStepsToWork(
    'error codes',
    released.map(([code, error]) => [code, () => expect(Reflect.get(ERRORS, code)).toMatchObject(error)]),
  );
});
