// Generates the configuration, secrets and node directories of a new cluster, for `meridian init --host`.

import { randomBytes } from 'node:crypto';
import { resolve } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { Document, stringify } from 'yaml';
import { isLoopback } from '../../config/loopback.ts';
import { readConfiguredFile } from '../../config/read-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { hashOfToken, newToken } from '../../config/token-file.ts';
import { createCertificateAuthority } from './authority.ts';
import { addNodes, formatClusterYaml } from './cluster-text.ts';
import { type HostedNode, installCommands } from './host-script.ts';
import { allocateNodes, formatAddress, type HostFlags, type NewNode } from './hosts.ts';
import { findBackupPathProblem } from './install-script.ts';
import { FILE_NAMES, type NewFile } from './new-files.ts';
import { generateNodeDirectories } from './render.ts';

const CA_VALIDITY_DAYS = 3_650;
const SECRET_BYTES = 32;

export interface ClusterFlags extends HostFlags {
  readonly backup?: string;
  readonly backupRegion?: string;
  readonly backupEndpoint?: string;
  readonly backupCredentials?: string;
  readonly alertWebhook?: string;
}

export interface NewCluster {
  readonly files: readonly NewFile[];
  readonly nodes: readonly NewNode[];
  readonly endpoint: string;
  readonly token: string;
  /** Warnings to print for the user. */
  readonly warnings: readonly string[];
}

/**
 * Generates and validates all files of a cluster with TLS and access control, without writing them.
 * @throws SettingError
 */
export async function newCluster(cluster: string, flags: ClusterFlags, workingDirectory: string): Promise<NewCluster> {
  const nodes = allocateNodes(flags, { names: [], addresses: [] });
  const problem = findBackupPathProblem(flags.backup ?? '');
  // Nodes on this machine are usually started by hand for experiments, without systemd.
  if (problem && !nodes.every(({ host }) => isLoopback(host))) throw new SettingError('--backup', problem);
  const regions = [...new Set(nodes.map(({ region }) => region))];
  if (flags.backupRegion !== undefined && !regions.includes(flags.backupRegion))
    throw new SettingError('--backup-region', `expected one of the cluster's regions: ${regions.join(', ')}`);
  // `identity` is the private age key that decrypts the backups.
  const [token, identity] = [newToken(), await generateX25519Identity()];
  const document = new Document({
    cluster,
    secretFile: `./${FILE_NAMES.secret}`,
    regions: [],
    access: { tokens: [{ name: 'admin', sha256: hashOfToken(token), roles: ['admin'] }] },
    backup: backupSettings(flags, await identityToRecipient(identity)),
    alerts: flags.alertWebhook === undefined ? undefined : { webhook: flags.alertWebhook },
  });
  document.commentBefore =
    ' Written by `meridian init`. After a change, run `meridian render`. Latitude and longitude only place a region on the map.';
  addNodes(document, nodes);
  const text = formatClusterYaml(document);
  // The cluster file is written as a secret, because it may contain the URL of a webhook.
  const sharedFiles: NewFile[] = [
    { path: FILE_NAMES.cluster, text, mode: 'secret' },
    { path: FILE_NAMES.secret, text: `${randomBytes(SECRET_BYTES).toString('base64url')}\n`, mode: 'secret' },
  ];
  if (flags.backupCredentials !== undefined) {
    const credentials = readConfiguredFile(
      resolve(workingDirectory, flags.backupCredentials),
      'there is no such credentials file',
    );
    sharedFiles.push({ path: FILE_NAMES.backupCredentials, text: credentials.toString(), mode: 'secret' });
  }
  const authority = await createCertificateAuthority(`${cluster} root`, CA_VALIDITY_DAYS);
  const { host, port } = nodes[0] as NewNode;
  const endpoint = `https://${formatAddress(host, port)}`;
  const settings = stringify({ endpoint, 'ca-file': FILE_NAMES.caCertificate, 'token-file': FILE_NAMES.token });
  const files: NewFile[] = [
    ...sharedFiles,
    { path: FILE_NAMES.token, text: `${token}\n`, mode: 'secret' },
    { path: FILE_NAMES.caCertificate, text: authority.certificate },
    { path: FILE_NAMES.caKey, text: authority.key, mode: 'secret' },
    {
      path: FILE_NAMES.settings,
      text: `# With these settings, commands in this directory reach the cluster as its administrator.\n${settings}`,
    },
    ...(flags.backup === undefined
      ? []
      : [{ path: FILE_NAMES.backupKey, text: `${identity}\n`, mode: 'secret' } as const]),
  ];
  const { files: nodeFiles, notes } = await generateNodeDirectories(
    (path) => files.find((file) => file.path === path)?.text,
    [],
  );
  return {
    files: [...files, ...nodeFiles],
    nodes,
    endpoint,
    token,
    warnings: [...notes, ...singleMachineNotice(nodes)],
  };
}

function singleMachineNotice(nodes: readonly NewNode[]): readonly string[] {
  const machines = new Set(nodes.map(({ region, zone, host }) => `${region}/${zone}=${host}`));
  if (nodes.length === 1 || machines.size > 1) return [];
  return [
    'All nodes are on one machine, so each key has one replica unless its namespace asks for more with --placement.',
  ];
}

function backupSettings(
  { backup: url, backupRegion: region, backupEndpoint: endpoint, backupCredentials }: ClusterFlags,
  publicKey: string,
): object | undefined {
  if (url === undefined) {
    if ((endpoint ?? backupCredentials) !== undefined)
      throw new SettingError('--backup', 'required when --backup-endpoint or --backup-credentials is set');
    if (region !== undefined) throw new SettingError('--backup', 'required when --backup-region is set');
    return undefined;
  }
  const machineRole = url.startsWith('s3://') ? { credentials: 'aws' } : {};
  const credentials =
    backupCredentials === undefined ? machineRole : { credentialsFile: `./${FILE_NAMES.backupCredentials}` };
  return { targets: [{ name: 'main', url, region, endpoint, ...credentials, publicKey }] };
}

/**
 * Instructions for starting `newNodes`. `directory` is the cluster directory as the user would type it.
 */
export function startInstructionLines(
  newNodes: readonly HostedNode[],
  allNodes: readonly HostedNode[],
  directory: string,
): readonly string[] {
  return [
    'On each machine, install Meridian. Then copy the node directories to their machines, and start the nodes:',
    ...installCommands(newNodes, allNodes, directory).map((command) => `  ${command}`),
    'Without systemd, run "meridian serve" in the directory of each node.',
  ];
}
