import { join } from 'node:path';
import { durationText, plural } from '@meridian/client/reports/figures';
import { readSecret } from '../../config/secret-file.ts';
import { NODE_SETTINGS } from '../../config/settings.ts';
import { loadTokenFiles } from '../../config/tokens-of-files.ts';
import { compareWithLiveCluster } from '../../restore/compare/compare-live.ts';
import { verifyRestoredKeys } from '../../restore/compare/compare-reads.ts';
import { storesMissingLatestBackup } from '../../restore/compare/missing-latest-backups.ts';
import type { Observer } from '../../restore/contract/dependencies.ts';
import { planOrSuggestAlternatives } from '../../restore/plan/alternatives.ts';
import { restore } from '../../restore/write/restore.ts';
import { type ClientFlags, clientOf, settingsFor } from '../connection/client.ts';
import { PEER_PORT_OFFSET } from '../demo/cluster-text.ts';
import { TOKEN_FILES } from '../demo/demo-security.ts';
import { probeFreePort } from '../demo/free-ports.ts';
import { lookUpRegionLocation, prepareDemo } from '../demo/plan.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printOutcome } from '../output/results.ts';
import { createReadingCluster, createRestoreCluster, REAL_TIME } from './backup-cluster.ts';
import { explainBackupErrors, printingObserver } from './backup-reports.ts';
import { type BackupReadFlags, normalizeTarget, openBackupSource } from './backup-target.ts';
import { buildComparisonReport } from './comparison-report.ts';
import { printPlan } from './plan-report.ts';
import { createRunningClusterReader } from './running-cluster.ts';
import { inScratchDirectory, scratchFullError } from './scratch-directory.ts';

interface DrillFlags extends ClientFlags, BackupReadFlags {
  readonly compare?: boolean;
}

/**
 * Implements `meridian backup drill`: restores everything into a temporary single-node cluster, and
 * reads each key back. `--compare` also reads the running cluster.
 */
export function drill(targetArgument: string, flags: DrillFlags, dependencies: Dependencies): Promise<void> {
  return inScratchDirectory(dependencies.signals, async (directory) => {
    // Reading a large backup takes a long time, so fail early on a wrong endpoint or a token without the `admin` permission.
    if (flags.compare) await clientOf(flags, dependencies).backups();
    // A drill writes only to its own store, so a full store means that the scratch space is full.
    const explainFull = (error: unknown): never => {
      throw isStoreFull(error) ? scratchFullError(directory) : error;
    };
    const { node, access } = await startCluster(directory, dependencies).catch(explainFull);
    try {
      await runDrill(access, directory, targetArgument, flags, dependencies).catch(explainFull);
    } finally {
      await node.stop();
    }
  }).catch(explainBackupErrors(targetArgument, flags));
}

function isStoreFull(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error.name === 'StoreFullError') return true;
  return ('code' in error && error.code === 'STORE_FULL') || isStoreFull(error.cause);
}

/** Runs the drill. `drillFlags` has the temporary cluster's endpoint and token, and `flags` the real cluster's. */
async function runDrill(
  drillFlags: ClientFlags,
  directory: string,
  targetArgument: string,
  flags: DrillFlags,
  dependencies: Dependencies,
): Promise<void> {
  const startedMs = performance.now();
  const source = await openBackupSource(targetArgument, directory, flags, dependencies);
  const isLatest = source.atMs === undefined && source.clusterNumber === undefined && !source.withoutStores?.length;
  const storeStatuses = flags.compare && isLatest ? (await clientOf(flags, dependencies).backups()).stores : [];
  // The running stores' reports on their latest backups. They reveal whether the target has lost its newest objects.
  const reports = storeStatuses.filter(({ target }) => target === normalizeTarget(targetArgument, dependencies));
  const cluster = createRestoreCluster(drillFlags, dependencies);
  const basePrinter = printingObserver(flags, dependencies);
  let clusterNumber = source.clusterNumber ?? 1;
  const observer: Observer = {
    ...basePrinter,
    async warn(warning) {
      // Several clusters have used this backup target one after another. The warning says whose backup is read.
      if (warning.kind === 'one-of-several') clusterNumber = warning.number;
      // The warning about restoring keys that may be locks is omitted, because no client uses the drill's cluster.
      if (warning.kind !== 'locks') await basePrinter.warn(warning);
    },
  };
  // If the restore point is unsafe, `planOrSuggestAlternatives` fails and suggests others. `from` is a namespace as
  // backed up.
  // No residency applies to the drill's cluster, whose region is made up. The operator chooses where it runs.
  const plan = await planOrSuggestAlternatives(source, { kind: 'all' }, { cluster, observer, residency: null });
  try {
    // The printed plan shows the backup's placement, because that of the drill's single node is irrelevant to the user.
    const namespaces = plan.namespaces.map((one) => ({
      ...one,
      placement: one.from.definition.placement,
      residency: one.from.definition.residency,
      newRegions: [],
      changes: [],
    }));
    if (!flags.json) await printPlan(dependencies.stderr, { ...plan, namespaces });
    const readMs = performance.now() - startedMs;
    // Compare before restoring, because nodes keep track of removed keys only for a limited time.
    const compared = flags.compare
      ? await compareWithLiveCluster(plan, createRunningClusterReader(flags, dependencies), observer)
      : undefined;
    const restoreStartedMs = performance.now();
    // The cluster belongs to the drill, so no confirmation is needed, and only the result of the comparison matters.
    await restore(plan, { cluster, observer, time: REAL_TIME, confirm: async () => {}, onRestored: async () => {} });
    const tookMs = Math.round(readMs + performance.now() - restoreStartedMs);
    const readBack = await verifyRestoredKeys(plan, createReadingCluster(drillFlags, dependencies), observer);
    if (!readBack.isEqual)
      throw new CommandFailure(
        EXIT.failed,
        `The key ${readBack.key} of ${readBack.namespace} was not restored correctly: it differs from the backup when read back from the drill's temporary cluster. Keep the backup, and please report this bug.`,
      );
    const { keys } = readBack;
    const missingKeysNote = plan.namespaces.every(({ hasEveryKey }) => hasEveryKey)
      ? ''
      : ' But the backup may lack keys, as the restore plan above says.';
    const line = `The backup restores: ${plural(keys, 'key')} in ${durationText(tookMs)}. All restored values match the backup.${missingKeysNote}`;
    // The namespaces for which the backup has writes that the cluster lost with its disks.
    const recovered = plan.namespaces.flatMap(({ from: { id, name } }) =>
      plan.rows.rowsForNamespace(id).recoveredNamespaces.has(id) ? name : [],
    );
    const { lines = [], failure } = compared ? buildComparisonReport(compared, recovered, clusterNumber) : {};
    await printOutcome(
      [line, ...lines].join('\n'),
      { keys, tookMs, compared, skipped: plan.skipped },
      flags,
      dependencies,
    );
    if (failure) throw failure;
    // The stores that report a newer backup than the one that was read from the target.
    const truncatedStores = storesMissingLatestBackup(reports, plan.rows.storePoints);
    if (truncatedStores.length > 0)
      throw new CommandFailure(
        EXIT.failed,
        `The backup target lacks the latest writes that these stores report having backed up: ${truncatedStores.join(', ')}. Find out what removes objects from the target, and run "meridian backup create" to copy those writes again.`,
      );
  } finally {
    await plan.rows.close();
  }
}

/**
 * Starts the temporary cluster, with the setup code of `meridian demo`. Returns its node, and the flags with which to
 * `access` it. The cluster requires a token, because other users of this machine can connect to its port.
 */
async function startCluster(directory: string, dependencies: Dependencies) {
  const basePort = await findFreePortPair();
  const places = [lookUpRegionLocation('us-east')];
  const { clusterFile } = loadTokenFiles(
    prepareDemo({ places, basePort, dataDir: directory, nodesPerRegion: 1, engine: 'leveldb', isSecure: true }),
  );
  const nodeName = clusterFile.regions[0]?.nodes[0]?.name as string;
  const { bytes } = readSecret(clusterFile.secretFile);
  const settings = settingsFor(
    NODE_SETTINGS,
    // The node would log to this command's standard output.
    { logLevel: 'silent' },
    { ...dependencies, env: {}, workingDirectory: directory },
  );
  const node = await dependencies.serve({ clusterFile, secrets: [bytes], nodeName, settings });
  return { node, access: { endpoint: `http://127.0.0.1:${basePort}`, tokenFile: join(directory, TOKEN_FILES.admin) } };
}

/** Finds a free HTTP port whose corresponding peer port is also free. */
async function findFreePortPair(): Promise<number> {
  for (;;) {
    const port = await probeFreePort(0);
    if (port !== undefined && port < 60_000 && (await probeFreePort(port + PEER_PORT_OFFSET)) !== undefined)
      return port;
  }
}
