// Generates the files of `nodes/<name>/`, the directory that the operator copies to a node's machine: the cluster file,
// secrets, certificate, settings, systemd unit and `install.sh`.

import { isIP } from 'node:net';
import { type Document, parseDocument } from 'yaml';
import type { ClusterNode } from '../../config/cluster-file.ts';
import { isLoopback } from '../../config/loopback.ts';
import { SettingError } from '../../config/setting-error.ts';
import { databaseIdentityOf } from '../../config/store-location.ts';
import { formatAddress, REDIS_PORT_OFFSET, splitAddress } from './hosts.ts';
import { installScriptText, type NodeInstallation, systemdUnitName, systemdUnitText } from './install-script.ts';
import { FILE_NAMES, type NewFile, type ReadInDirectory } from './new-files.ts';
import { reuseOrIssueCertificate, type Signer } from './node-certificate.ts';

const [CERTIFICATE, KEY] = ['node.pem', 'node.key'];
const NEW_SETTINGS_HEADER =
  '# The settings of `meridian serve` in this directory. `meridian serve --help` explains them.\n';

/** The cluster-wide inputs from which each node's directory is generated. */
export interface NodeDirectoryInputs {
  readonly cluster: string;
  readonly signer: Signer;
  /** The URLs of the cluster's backups. */
  readonly backups: readonly string[];
  /** The files that are the same at all nodes. */
  readonly shared: readonly NewFile[];
  readonly read: ReadInDirectory;
  /** Each node's `store` as written in the cluster file. A relative path is resolved on the node's machine. */
  readonly stores: ReadonlyMap<string, string>;
}

/**
 * Generates the files that a node needs on its machine. `previousEntry` is the node's cluster file entry from
 * when its directory was last written.
 */
export async function nodeFiles(
  node: ClusterNode,
  previousEntry: ClusterNode | undefined,
  { cluster, signer, backups, shared, read, stores }: NodeDirectoryInputs,
): Promise<readonly NewFile[]> {
  const inDirectory = (path: string): string => `${FILE_NAMES.nodes}/${node.name}/${path}`;
  const existing = { certificate: read(inDirectory(CERTIFICATE)), key: read(inDirectory(KEY)) };
  const { certificate, key } = await reuseOrIssueCertificate(node.name, splitAddress(node.http).host, existing, signer);
  const existingSettings = read(inDirectory(FILE_NAMES.settings));
  const settings = parseDocument(existingSettings ?? NEW_SETTINGS_HEADER);
  if (settings.errors.length > 0)
    throw new SettingError(
      inDirectory(FILE_NAMES.settings),
      'is not valid YAML; correct it, or delete it to have it generated again',
    );
  const hasMoved =
    previousEntry !== undefined && (previousEntry.http !== node.http || previousEntry.peer !== node.peer);
  const keepsSettings = existingSettings !== undefined && !hasMoved;
  if (!keepsSettings) setNameAndAddresses(settings, node);
  const files: NewFile[] = [
    ...shared,
    { path: FILE_NAMES.caCertificate, text: signer.caCertificates },
    { path: KEY, text: key, mode: 'secret' },
    { path: CERTIFICATE, text: certificate },
    { path: FILE_NAMES.settings, text: keepsSettings ? existingSettings : settings.toString() },
  ];
  const listenAddress = settings.get('http-listen');
  const installation: NodeInstallation = {
    cluster,
    node: node.name,
    endpoint: localEndpoint(typeof listenAddress === 'string' ? listenAddress : node.http),
    files: files.map(({ path }) => path),
    secrets: secretsOfNode(shared),
    backups,
    storeDirectory: databaseIdentityOf(node.store) === undefined ? stores.get(node.name) : undefined,
  };
  files.push(
    { path: systemdUnitName(installation), text: systemdUnitText(installation) },
    { path: 'install.sh', text: installScriptText(installation), mode: 'program' },
  );
  return files.map((file) => ({ ...file, path: inDirectory(file.path) }));
}

/** The files that `install.sh` replaces only with `--replace-secrets`. */
export function secretsOfNode(shared: readonly NewFile[]): readonly string[] {
  return [
    ...shared.map(({ path }) => path).filter((path) => path !== FILE_NAMES.cluster),
    FILE_NAMES.caCertificate,
    KEY,
  ];
}

/**
 * Sets the node's name and listen addresses. A new settings file also gets the TLS settings. An existing one has only
 * those entries updated that it already contains, and keeps the operator's other settings.
 */
function setNameAndAddresses(settings: Document, { name, http, peer }: ClusterNode): void {
  const listenAddress = (address: string, offset = 0): string => {
    const { host, port } = splitAddress(address);
    // Listen on all interfaces, because the address in the cluster file may belong to a router in front of the machine.
    const everywhere = isIP(host) === 6 ? '::' : '0.0.0.0';
    return formatAddress(isLoopback(host) ? host : everywhere, port + offset);
  };
  const nameAndAddresses = {
    node: name,
    'http-listen': listenAddress(http),
    'peer-listen': listenAddress(peer),
    'redis-listen': listenAddress(http, REDIS_PORT_OFFSET),
  };
  const tls = { 'tls-certificate-file': CERTIFICATE, 'tls-key-file': KEY, 'tls-ca-file': FILE_NAMES.caCertificate };
  const isNew = !settings.has('node');
  for (const [setting, value] of Object.entries(
    isNew ? { ...nameAndAddresses, ...tls, 'peer-tls': 'require' } : nameAndAddresses,
  ))
    if (isNew || settings.has(setting)) settings.set(setting, value);
}

function localEndpoint(listenAddress: string): string {
  const { host, port } = splitAddress(listenAddress);
  return `https://${formatAddress(host === '0.0.0.0' || host === '::' ? 'localhost' : host, port)}`;
}
