import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { type ClusterFile, findNode, readClusterFile } from '../../config/cluster-file.ts';
import { ignoredDotenvVariables } from '../../config/dotenv-file.ts';
import { allowedHostsOf, rejectOpenPorts } from '../../config/exposure.ts';
import { readSecret } from '../../config/secret-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { NODE_SETTINGS } from '../../config/settings.ts';
import { loadTokenFiles } from '../../config/tokens-of-files.ts';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies, RunningNode, ServeOptions } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { StopRequest } from './stop-request.ts';

/** The flags that are needed before the settings have been read. */
interface ServeFlags {
  readonly dotenv?: string;
  readonly node?: string;
  readonly logFormat?: string;
}

/** Implements `meridian serve`: runs one node until a stop signal arrives or the parent process exits. */
export async function serve(flags: ServeFlags, dependencies: Dependencies): Promise<void> {
  const startedMs = performance.now();
  const ignored =
    flags.dotenv === undefined ? ignoredDotenvVariables(dependencies.workingDirectory, dependencies.env) : [];
  const fail = (error: unknown): Promise<never> => failStart(error, ignored, flags, dependencies);
  const { options, warnings } = await (async () => serveOptions(flags, dependencies))().catch(fail);
  const clusterText = readClusterText(options.clusterFile);
  let reload = (): void => {};
  // In a terminal, SIGHUP means that the terminal has closed, and stops the node. Elsewhere it comes from a hook for
  // certificate renewal or log rotation, and triggers a reload.
  const stopRequest = new StopRequest(dependencies.signals, dependencies.stdout.isTTY ? undefined : () => reload());
  const node = await startNode(options, dependencies).catch(fail);
  reload = () => reloadFiles(node, options.clusterFile, clusterText);
  // A stopping node normally keeps serving for a while, so that load balancers can drain it. Skip that delay if the
  // stop signal arrived during startup, because no load balancer uses the node yet.
  if (stopRequest.isRequested) stopRequest.skipDelay();
  for (const warning of warnings) node.log.warn({ event: 'config.secret_file_readable' }, warning);
  if (ignored.length > 0)
    node.log.warn(
      { event: 'config.dotenv_ignored', variables: ignored },
      'the file .env in the working directory is ignored; to use its variables, start with --dotenv .env',
    );
  const place = findNode(options.clusterFile, options.nodeName);
  node.log.info(
    {
      event: 'node.ready',
      http: place?.node.http,
      redis: options.settings.redisListen,
      wanLab: options.settings.wanLab,
      tookMs: Math.round(performance.now() - startedMs),
    },
    'ready',
  );
  const reason = await stopRequest.requested;
  node.log.info({ event: 'node.stopping', reason }, 'stopping');
  // Keeps serving until the drain delay has elapsed or is skipped.
  await node.drain(stopRequest.delayEndSignal);
  stopRequest.skipDelay();
  await node.stop();
  if (dependencies.signals.connected) dependencies.signals.disconnect?.();
}

/** Gives log collectors an event for the error, which the command then prints for people. */
async function failStart(
  error: unknown,
  ignoredVariables: readonly string[],
  flags: ServeFlags,
  { env, openLog, stderr, stdout }: Dependencies,
): Promise<never> {
  if (!stdout.isTTY && (flags.logFormat ?? env.MERIDIAN_LOG_FORMAT) !== 'pretty') {
    const log = await openLog?.(flags.node ?? env.MERIDIAN_NODE);
    log?.error(
      { event: 'node.start_aborted', reason: errorLine(error) },
      'the node failed to start; fix the cause in the reason field, and start it again',
    );
  }
  if (ignoredVariables.length > 0)
    stderr.write('meridian: .env has MERIDIAN_ variables, which are ignored without --dotenv .env\n');
  throw error;
}

function reloadFiles(node: RunningNode, file: ClusterFile, textAtStart: string | undefined): void {
  node.log.info(
    { event: 'node.reloading' },
    'reloading the certificates after SIGHUP; changed settings need a restart',
  );
  node.reloadCertificates?.();
  if (readClusterText(file) !== textAtStart)
    node.log.warn(
      { event: 'config.cluster_file_changed' },
      'the cluster file has changed; restart the node for the changes to take effect, except for layout changes, which need "meridian layout apply" instead',
    );
}

function readClusterText({ path }: ClusterFile): string | undefined {
  return orUndefined(() => readFileSync(path, 'utf8'));
}

async function startNode(options: ServeOptions, dependencies: Dependencies): Promise<RunningNode> {
  try {
    return await dependencies.serve(options);
  } catch (error) {
    if (dependencies.signals.connected) dependencies.signals.disconnect?.();
    const problem = listeningProblem(error as SocketError, options);
    throw problem === undefined ? error : new CommandFailure(EXIT.failed, problem);
  }
}

type SocketError = NodeJS.ErrnoException & { address?: string; port?: number; hostname?: string };

const LISTEN_ELSEWHERE =
  'Correct it in the cluster file, or name addresses of this machine with --http-listen and --peer-listen';
const LISTENING_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another process uses it. Stop that process, or configure another port',
  EACCES: 'permission denied. Use a port above 1023, or give the process CAP_NET_BIND_SERVICE',
  EADDRNOTAVAIL: `this machine has no such address. ${LISTEN_ELSEWHERE}`,
};

/** `undefined` if the error is not about an address of this node. */
function listeningProblem(
  { code = '', address, port, hostname }: SocketError,
  options: ServeOptions,
): string | undefined {
  const { http, peer } = findNode(options.clusterFile, options.nodeName)?.node ?? {};
  if (hostname !== undefined && [http, peer].some((own) => own?.startsWith(`${hostname}:`)))
    return `Cannot listen on ${hostname}: this name cannot be looked up (${code}). ${LISTEN_ELSEWHERE}.`;
  const problem = LISTENING_PROBLEMS[code];
  return problem === undefined || port === undefined ? undefined : `Cannot listen on ${address}:${port}: ${problem}.`;
}

function serveOptions(
  flags: object,
  dependencies: Dependencies,
): { options: ServeOptions; warnings: readonly string[] } {
  const {
    cluster,
    node: requestedNode,
    ...settings
  } = settingsFor(['cluster', 'node', ...NODE_SETTINGS], flags, dependencies);
  const { clusterFile, warnings: tokenWarnings } = loadTokenFiles(
    readClusterFile(resolve(dependencies.workingDirectory, cluster)),
  );
  const names = clusterFile.regions.flatMap((region) => region.nodes.map(({ name }) => name));
  const node = requestedNode ?? (names.length === 1 ? names[0] : undefined);
  if (node === undefined) throw new SettingError('--node', `name the node to run: ${names.join(', ')}`);
  const entry = findNode(clusterFile, node)?.node;
  if (!entry) {
    throw new SettingError(
      '--node',
      `${clusterFile.path} has no node '${node}'${didYouMeanSuffix(node, names) || `; its nodes are ${names.join(', ')}`}`,
    );
  }
  rejectOpenPorts(clusterFile, entry, settings);
  const allowedHosts = allowedHostsOf(clusterFile, entry, settings);
  // `bytes` is the cluster secret, and `otherAcceptedSecrets` are further secrets that are accepted during a rotation.
  const { bytes, otherAcceptedSecrets, warnings } = readSecret(clusterFile.secretFile);
  return {
    options: {
      clusterFile,
      secrets: [bytes, ...otherAcceptedSecrets],
      nodeName: node,
      settings: { ...settings, allowedHosts },
    },
    warnings: [...warnings, ...tokenWarnings],
  };
}
