import { MeridianRequestError } from '@meridian/client/api/errors';
import type { MeridianClient } from '@meridian/client/client';
import { expect, it, onTestFinished, vi } from 'vitest';
import { deriveNamespaceSettings, TemporaryNamespace } from './temporary-namespace.ts';

it.each([
  [409, false],
  [500, true],
])('after a creation that ends with %i, the namespace may be its own: %s', async (status, mayExist) => {
  const missing = () => Promise.reject(new MeridianRequestError(404, 'NAMESPACE_NOT_FOUND', ''));
  const putNamespace = () => Promise.reject(new MeridianRequestError(status, 'FAILED', ''));
  const own = new TemporaryNamespace([
    { namespace: missing, dropNamespace: missing, putNamespace } as unknown as MeridianClient,
  ]);
  await expect(own.create({})).rejects.toThrow('FAILED');
  expect(own.mayExist).toBe(mayExist);
  await own.remove();
  expect(own.mayExist).toBe(false);
});

it('removes its namespace at the next endpoint if the first one is shutting down', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const dropped: string[] = [];
  const down = { dropNamespace: () => Promise.reject(new MeridianRequestError(503, 'SHUTTING_DOWN', '')) };
  const up = { dropNamespace: async (name: string) => dropped.push(name) };
  const own = new TemporaryNamespace([down, up] as unknown as [MeridianClient, MeridianClient]);
  await Promise.all([own.remove(), vi.runAllTimersAsync()]);
  expect(dropped).toEqual([own.name]);
});

it('copies the placement of another namespace, and the settings that fit the mode', () => {
  const placement = { eu: 1 };
  const model = { mode: 'strong', placement, conflict: 'lww', localReads: 'all' } as const;
  expect(deriveNamespaceSettings(model, {})).toEqual({ mode: 'strong', placement, localReads: 'all' });
  expect(deriveNamespaceSettings(model, { mode: 'eventual' })).toEqual({
    mode: 'eventual',
    placement,
    conflict: 'lww',
  });
});
