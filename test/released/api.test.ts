import { ERRORS } from '@meridian/core/base/errors';
import { openHttp } from '@meridian/server/http/http.testing';
import { beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { apiChanges } from './api-changes.ts';
import type { OpenApi } from './openapi.ts';
import { ADVICE, NEWEST, releasedText } from './releases.ts';

/** Lines of `apiChanges` that correct a wrong result. Each has its line in `CHANGELOG.md`, too. */
const CORRECTED: readonly string[] = [];

describe('the API', () => {
  let today: OpenApi;
  beforeAll(async () => {
    const opened = await openHttp({ withWan: true });
    today = (await opened.call('GET', '/openapi.json')).json();
  });

  it(`still offers what ${NEWEST} offered`, () => {
    const released = JSON.parse(releasedText(NEWEST, 'openapi.json')) as OpenApi;
    expect(Object.keys(released.paths).length).toBeGreaterThan(20);
    const changes = apiChanges(released, today).filter((change) => !CORRECTED.includes(change));
    expect(changes, ADVICE).toEqual([]);
  });

  it(`still has the names of ${NEWEST}, from which clients are generated`, () => {
    const namesOf = ({ paths, components }: OpenApi) => [
      ...Object.keys(components?.schemas ?? {}),
      ...Object.entries(paths).flatMap(([path, operations]) =>
        Object.entries(operations).map(([method, { operationId }]) => `${method} ${path}: ${operationId}`),
      ),
    ];
    const names = namesOf(today);
    const released = namesOf(JSON.parse(releasedText(NEWEST, 'openapi.json')) as OpenApi);
    expect(
      released.filter((name) => !names.includes(name)),
      ADVICE,
    ).toEqual([]);
  });

  it(`still has the errors of ${NEWEST}, with their status and advice`, () => {
    expect(ERRORS, ADVICE).toMatchObject(parse(releasedText(NEWEST, 'errors.yaml')) as object);
  });
});
