// Implements `meridian status`.

import { setTimeout as sleep } from 'node:timers/promises';
import type { MeridianClient } from '@meridian/client/client';
import { type ClusterStatus, concernsOf, isWell } from '@meridian/client/reports/attention';
import { type ClientFlags, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { onStopSignals } from '../input/stop-signals.ts';
import { isOpen } from '../output/broken-outputs.ts';
import { printLine, styles } from '../output/print.ts';
import { ringLines, statusLines } from './status-lines.ts';

interface StatusFlags extends ClientFlags {
  readonly watch?: number | true;
  readonly nodes?: boolean;
  readonly check?: boolean;
  readonly ring?: string;
}

export async function status(flags: StatusFlags, dependencies: Dependencies): Promise<void> {
  await withClient(flags, dependencies, async (client) => {
    if (flags.ring !== undefined) return showRing(client, flags.ring, flags, dependencies);
    if (flags.watch !== undefined) return watch(client, flags, dependencies);
    const clusterStatus = await readStatus(client);
    const text = flags.json
      ? JSON.stringify(clusterStatus)
      : statusLines(clusterStatus, client.endpoint, flags, styles(dependencies).out).join('\n');
    await printLine(dependencies.stdout, text);
    if (flags.check && !isClusterHealthy(clusterStatus)) throw new CommandFailure(EXIT.failed);
  });
}

/** Whether `--check` passes. */
export function isClusterHealthy(clusterStatus: ClusterStatus): boolean {
  const hasFailure = concernsOf(clusterStatus, Date.now()).some(({ severity }) => severity === 'failure');
  const areAllNodesHealthy = clusterStatus.regions.every(({ nodes }) => nodes.every(isWell));
  return clusterStatus.health.status === 'ok' && areAllNodesHealthy && !hasFailure;
}

async function readStatus(client: MeridianClient): Promise<ClusterStatus> {
  const [health, regions] = await Promise.all([client.health(), client.regions()]);
  // Only administrators may read the backup status of the other stores.
  const backups = health.backups.length > 0 ? await client.backups().catch(() => undefined) : undefined;
  // Nor may anyone else see keys. Without the samples, the nodes' problems still name the stores and the remedies.
  const hasProblems = regions.some(({ nodes }) => nodes.some((node) => node.reachable && !isWell(node)));
  const disputes = hasProblems ? await client.disputes().catch(() => []) : [];
  return { health, regions, ...(backups && { backups }), ...(disputes.length > 0 && { disputes }) };
}

async function showRing(
  client: MeridianClient,
  key: string,
  flags: StatusFlags,
  dependencies: Dependencies,
): Promise<void> {
  const ring = await client.ring(key);
  const text = flags.json ? JSON.stringify(ring) : ringLines(ring, styles(dependencies).out).join('\n');
  await printLine(dependencies.stdout, text);
}

const CLEAR_SCREEN = '\u001b[H\u001b[J';

/** Prints the status repeatedly until a stop signal arrives. If a request fails, prints the error and retries. */
async function watch(client: MeridianClient, flags: StatusFlags, dependencies: Dependencies): Promise<void> {
  const { stdout, signals } = dependencies;
  const { out } = styles(dependencies);
  const everyMs = (flags.watch === true ? 1 : (flags.watch ?? 1)) * 1_000;
  const stopping = new AbortController();
  const stop = (): void => stopping.abort();
  onStopSignals(signals, stop, stop);
  const isScreen = stdout.isTTY === true && !flags.json;
  if (isScreen) stdout.write('\u001b[2J');
  while (!stopping.signal.aborted && isOpen(stdout)) {
    const clusterStatus = await readStatus(client).catch((error: unknown) => error as Error);
    const isFailure = clusterStatus instanceof Error;
    const text = flags.json
      ? JSON.stringify(isFailure ? { error: errorLine(clusterStatus) } : clusterStatus)
      : isFailure
        ? `${out('red', '○')} ${errorLine(clusterStatus)}\n`
        : `${statusLines(clusterStatus, client.endpoint, flags, out).join('\n')}\n`;
    if (stopping.signal.aborted) break;
    if (isScreen && isOpen(stdout)) stdout.write(CLEAR_SCREEN);
    await printLine(stdout, isScreen ? `${text}${out('dim', 'Press Ctrl-C to stop.')}` : text);
    await sleep(everyMs, undefined, { signal: stopping.signal }).catch(() => undefined);
  }
}
