import type { MeridianClient } from '@meridian/client/client';
import { MeridianRequestError } from '@meridian/client/errors';
import { expect, it } from 'vitest';
import { OwnNamespace, settingsLike } from './own-namespace.ts';

it.each([
  [409, false],
  [500, true],
])('after a creation that ends with %i, the namespace may be its own: %s', async (status, mayExist) => {
  const missing = () => Promise.reject(new MeridianRequestError(404, 'NAMESPACE_NOT_FOUND', ''));
  const putNamespace = () => Promise.reject(new MeridianRequestError(status, 'FAILED', ''));
  const own = new OwnNamespace([
    { namespace: missing, dropNamespace: missing, putNamespace } as unknown as MeridianClient,
  ]);
  await expect(own.create({})).rejects.toThrow('FAILED');
  expect(own.mayExist).toBe(mayExist);
  await own.remove();
  expect(own.mayExist).toBe(false);
});

it('copies the placement of another namespace, and the settings that fit the mode', () => {
  const placement = { eu: 1 };
  const model = { mode: 'strong', placement, conflict: 'lww', localReads: 'all' } as const;
  expect(settingsLike(model, {})).toEqual({ mode: 'strong', placement, localReads: 'all' });
  expect(settingsLike(model, { mode: 'eventual' })).toEqual({ mode: 'eventual', placement, conflict: 'lww' });
});
