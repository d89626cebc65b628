import { createRequire } from 'node:module';
import { patchBetween } from '@meridian/client/changed-fields';
import { contentFields, envelope, lifetimeFields } from '@meridian/client/envelopes';
import { withOwnLifetime } from '@meridian/client/given-options';
import { checkBound } from '@meridian/client/listing';
import { expect, it } from 'vitest';
import { exportedNamesText } from './exported-names.ts';
import { RELEASES, releasedText } from './releases.ts';

function namesIn(text: string): readonly string[] {
  const lines = text.split('\n').map((line) => line.split(' '));
  return lines.flatMap(([module, ...names]) => names.map((name) => `${module}#${name}`));
}

const today = new Set(namesIn(exportedNamesText()));

it.each(RELEASES)('exports every name that %s did', (release) => {
  const released = namesIn(releasedText(release, 'exported-names.txt'));
  expect(released).toContain('client/client#MeridianClient');
  expect(released.filter((name) => !today.has(name))).toEqual([]);
});

it('hides the internals of the client', () => {
  expect(() => createRequire(import.meta.url).resolve('meridian/client/internal/all')).toThrow(
    expect.objectContaining({ code: 'ERR_PACKAGE_PATH_NOT_EXPORTED' }),
  );
});

it('keeps the results of deprecated functions', () => {
  expect(envelope({ ...contentFields([1], {}), ...lifetimeFields({ ttlSeconds: 5 }) })).toBe('{"value":[1],"ttl":5}');
  expect(lifetimeFields({ expiresAt: null })).toEqual({ expiresAt: 'null' });
  expect(withOwnLifetime({ px: 1_500 }, ['ttlSeconds'])).toEqual({ ttlSeconds: 2 });
  expect(patchBetween({ a: 1, b: 1 }, { b: 2 })).toEqual({ a: null, b: 2 });
  expect(patchBetween({ a: 1 }, { a: null })).toBeUndefined();
  expect(() => checkBound('prefix', null)).toThrow('`prefix` must be a string');
});
