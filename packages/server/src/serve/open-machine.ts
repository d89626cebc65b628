// Implements the `Machine` port, for `meridian doctor` and `/health/`: host stats, the test alert, and the access
// tokens that expire soon.

import { orUndefined } from '@meridian/core/base/or-undefined';
import { createReceiverCaller } from '../adapters/alerts/call-receiver.ts';
import { measureDiskSyncMs, openFileStats } from '../adapters/system/machine-stats.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { xxh3Hashes } from '../adapters/system/xxh3-hashes.ts';
import { type ClusterFile, type ClusterNode, readClusterFile } from '../config/cluster-file.ts';
import { digestOfSecrets } from '../config/file-digests.ts';
import { alertMessage } from '../observability/alerts/alert-message.ts';
import type { CpuStats, Machine, TokenExpiry } from '../ports/machine.ts';
import { EXPIRES_SOON_MS } from './adapter-problems.ts';
import type { OpenedTls } from './open-tls.ts';

const TOKENS_SHOWN = 20;
/** Anyone with the `monitor` permission can request the disk sync time, so it is measured at most once per this interval. */
const SYNC_EVERY_MS = 5_000;

interface Dependencies {
  readonly clusterFile: ClusterFile;
  readonly secrets: readonly Uint8Array[];
  /** This node's entry in the cluster file. */
  readonly nodeEntry: ClusterNode;
  readonly tls: OpenedTls | undefined;
  /** When each access token expires. */
  readonly tokenExpiries: () => readonly TokenExpiry[];
  readonly cpu: () => CpuStats | null;
}

export function openMachine({ clusterFile, secrets, nodeEntry, tls, tokenExpiries, cpu }: Dependencies): Machine {
  const { webhook } = clusterFile.alerts;
  let lastSyncMeasurement: { readonly atMs: number; readonly ms: Promise<number | null> } | undefined;
  return {
    securityRisks: () => ({
      anonymousRoles: clusterFile.access?.anonymous ?? [],
      endingTokens: tokenExpiries()
        .filter(({ expiresAtMs }) => expiresAtMs - systemClock.wallMs() < EXPIRES_SOON_MS)
        .slice(0, TOKENS_SHOWN),
    }),
    stats: async () => {
      const atMs = systemClock.monotonicMs();
      if (!nodeEntry.store.includes('://') && (!lastSyncMeasurement || atMs - lastSyncMeasurement.atMs > SYNC_EVERY_MS))
        lastSyncMeasurement = { atMs, ms: measureDiskSyncMs(nodeEntry.store) };
      const certificateExpiries = tls?.files.current.expiries.map(({ expiresAtMs }) => expiresAtMs);
      return {
        syncMs: (await lastSyncMeasurement?.ms) ?? null,
        cpu: cpu(),
        ...(await openFileStats()),
        certificateExpiresAtMs: certificateExpiries ? Math.min(...certificateExpiries) : null,
        hasAlertWebhook: webhook !== undefined,
        files: {
          settings: clusterFile.digests.settings,
          secret: digestOfSecrets(secrets),
          layout: readLayoutDigest(clusterFile),
        },
        clockMs: Math.floor(systemClock.wallMs()),
      };
    },
    sendTestAlert: async () => {
      if (webhook === undefined) return 'the cluster file has no alerts.webhook';
      const alert = [{ name: 'MeridianTest', subject: nodeEntry.name, sinceMs: systemClock.wallMs() }];
      try {
        // Fire the alert, and then resolve it.
        for (const changes of [
          { newlyFiring: alert, newlyResolved: [] },
          { newlyFiring: [], newlyResolved: alert },
        ]) {
          const message = alertMessage(
            clusterFile.cluster,
            { ...changes, stillFiring: [] },
            systemClock.wallMs(),
            xxh3Hashes,
          );
          await createReceiverCaller(webhook)(new AbortController().signal, message);
        }
        return undefined;
      } catch (error) {
        return (error as Error).message;
      }
    },
  };
}

/**
 * The digest of the layout in the cluster file, or '' if the file is unreadable or invalid. The file is read again,
 * because a layout change needs no restart.
 */
function readLayoutDigest({ path }: ClusterFile): string {
  return orUndefined(() => readClusterFile(path).digests.layout) ?? '';
}
