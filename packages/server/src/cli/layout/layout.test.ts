import { PassThrough, Readable } from 'node:stream';
import type { LayoutInfo } from '@meridian/client/api/types';
import { MeridianClient } from '@meridian/client/client';
import { afterEach, expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { refill, startAlone } from './layout.ts';

afterEach(() => void vi.restoreAllMocks());

function withoutTerminal() {
  const stdout = new PassThrough({ encoding: 'utf8' });
  return {
    ...stub<Dependencies>({ env: {}, workingDirectory: '/nonexistent' }),
    stdin: Readable.from([]),
    stdout,
    stderr: stdout,
  };
}

it('a refill checks the name of the store before it asks, but reads no layout with --yes', async () => {
  const layout = vi.spyOn(MeridianClient.prototype, 'layout');
  layout.mockResolvedValue(stub<LayoutInfo>({ regions: [{ stores: [{ name: 'us-1' }] }] }));
  const refillStore = vi.spyOn(MeridianClient.prototype, 'refillStore').mockResolvedValue(stub({}));
  await expect(refill('us-2', {}, withoutTerminal())).rejects.toThrow('no store "us-2"');
  await expect(refill('us-1', {}, withoutTerminal())).rejects.toThrow('--yes');
  layout.mockRejectedValue(new Error('forbidden'));
  await refill('us-1', { yes: true }, withoutTerminal());
  expect(refillStore.mock.calls).toEqual([['us-1']]);
});

it.each([
  [true, 'us-1 no longer waits for its peers before it serves requests.\n'],
  [false, 'us-1 is serving already.\n'],
])('a node that is told to start alone says whether it was waiting: %s', async (wasWaiting, line) => {
  vi.spyOn(MeridianClient.prototype, 'startAlone').mockResolvedValue({ node: 'us-1', wasWaiting });
  const dependencies = withoutTerminal();
  await startAlone({ yes: true }, dependencies);
  expect(dependencies.stdout.read()).toBe(line);
});
