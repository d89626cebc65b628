// Waits for the demo's nodes to become ready and healthy.

import { setTimeout as sleep } from 'node:timers/promises';
import type { MeridianClient } from '@meridian/client/client';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import type { SupervisedProcess } from './supervised-process.ts';

const READY_MS_MAX = 60_000;
const HEALTHY_MS_MAX = 10_000;
/** The interval between readiness checks. It is long, because each check takes CPU time from the starting nodes. */
const READY_POLL_MS = 250;
const HEALTHY_POLL_MS = 50;

export async function waitUntilReady(
  client: MeridianClient,
  child: SupervisedProcess,
  signal: AbortSignal,
): Promise<void> {
  const deadlineMs = performance.now() + READY_MS_MAX;
  await child.waitForReadyOrExit(READY_POLL_MS);
  while (!signal.aborted && !(await client.isReady(1_000))) {
    if (child.unexpectedExitCount > 0)
      throw new CommandFailure(EXIT.failed, `${child.node} did not start${lastLineSuffix(child)}`);
    if (performance.now() > deadlineMs) {
      throw new CommandFailure(
        EXIT.failed,
        `${child.node} is not ready after ${READY_MS_MAX / 1_000} s. Its log in the data directory says why.`,
      );
    }
    await child.waitForReadyOrExit(READY_POLL_MS);
  }
}

/**
 * Waits until the regions are connected and strong reads work. After `HEALTHY_MS_MAX` it returns without an error,
 * because the nodes can already serve other requests.
 */
export async function waitUntilHealthy(client: MeridianClient, signal: AbortSignal): Promise<void> {
  const deadlineMs = performance.now() + HEALTHY_MS_MAX;
  while (!signal.aborted && performance.now() < deadlineMs) {
    const health = await client.health().catch(() => undefined);
    if (health?.status === 'ok' && (await canReadStrong(client))) return;
    await sleep(HEALTHY_POLL_MS);
  }
}

function canReadStrong(client: MeridianClient): Promise<boolean> {
  return client.get('any', { consistency: 'strong', timeoutMs: 2_000 }).then(
    () => true,
    () => false,
  );
}

function lastLineSuffix({ lastLine }: SupervisedProcess): string {
  return lastLine === '' ? '' : `: ${lastLine.replace(/^meridian: /, '')}`;
}
