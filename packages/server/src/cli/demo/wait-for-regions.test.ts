import type { MeridianClient } from '@meridian/client/client';
import { describe, expect, it, vi } from 'vitest';
import { stopTime } from '../fixtures.testing.ts';
import type { SupervisedProcess } from './supervised-process.ts';
import { waitUntilHealthy, waitUntilReady } from './wait-for-regions.ts';

const { signal: NEVER } = new AbortController();

/** Resolves with the time for which the demo has waited. */
async function waitFor(startMs: number, state: Partial<SupervisedProcess> = {}, signal = NEVER): Promise<number> {
  stopTime();
  const fromMs = Date.now();
  const client: Partial<MeridianClient> = { isReady: async () => Date.now() >= fromMs + startMs };
  const region = {
    node: 'us-1',
    unexpectedExitCount: 0,
    waitForReadyOrExit: async (ms: number) => void vi.advanceTimersByTime(ms),
    ...state,
  };
  await waitUntilReady(client as MeridianClient, region as SupervisedProcess, signal);
  return Date.now() - fromMs;
}

describe('the demo waits', () => {
  it('for a node that starts, but for at most a minute', async () => {
    expect(await waitFor(60_000)).toBe(60_000);
    await expect(waitFor(61_000)).rejects.toThrow('us-1 is not ready after 60 s');
  });

  it('neither for a node that has ended, nor after Ctrl-C', async () => {
    await expect(waitFor(5_000, { unexpectedExitCount: 1, lastLine: 'meridian: no room' })).rejects.toThrow(
      'us-1 did not start: no room',
    );
    expect(await waitFor(5_000, {}, AbortSignal.abort())).toBeLessThan(1_000);
  });

  it('until the cluster is healthy and strong reads work', async () => {
    const health = vi.fn().mockResolvedValueOnce({ status: 'degraded' }).mockResolvedValue({ status: 'ok' });
    const get = vi.fn().mockRejectedValueOnce(new Error('no quorum')).mockResolvedValue(undefined);
    await waitUntilHealthy({ health, get } as unknown as MeridianClient, NEVER);
    expect(health).toHaveBeenCalledTimes(3);
    expect(get).toHaveBeenLastCalledWith(expect.any(String), expect.objectContaining({ consistency: 'strong' }));
  });
});
