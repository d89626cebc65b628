// The core of `meridian render`, `init --host` and `add-node`. A cluster directory has the operator's files at its top
// level (cluster file, secrets, CA), and a generated directory per node under `nodes/`, to copy to the node's machine.

import { isAbsolute, normalize } from 'node:path';
import { type Document, isScalar, parseDocument, visit } from 'yaml';
import { type ClusterFile, findNode, parseClusterFile } from '../../config/cluster-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { formatClusterYaml } from './cluster-text.ts';
import { type HostedNode, hostScripts } from './host-script.ts';
import { splitAddress } from './hosts.ts';
import { findBackupPathProblem, systemdUnitName } from './install-script.ts';
import { FILE_NAMES, type NewFile, type ReadInDirectory } from './new-files.ts';
import { nodeFiles, secretsOfNode } from './node-directory.ts';
import { editionOf, recordStoreChanges } from './store-editions.ts';

export interface RenderResult {
  /** The files that are missing or differ. */
  readonly files: readonly NewFile[];
  /** Warnings to print for the user. */
  readonly notes: readonly string[];
  /** The flags that `install.sh` needs on a machine that is running with the previous files. */
  readonly installFlags: readonly string[];
  /** All nodes of the cluster. */
  readonly nodes: readonly HostedNode[];
}

const NO_DIRECTORY =
  'there is no such file; run this command in a cluster directory created by "meridian init --host ...", or name that directory with --folder';

/** @throws SettingError */
export function readRequired(read: ReadInDirectory, path: string): string {
  const text = read(path);
  if (text === undefined) throw new SettingError(path, NO_DIRECTORY);
  return text;
}

/**
 * Generates the files of all node directories from the top-level files of a cluster directory, without
 * writing anything. `directories` are the names of the existing node directories.
 * @throws SettingError
 */
export async function generateNodeDirectories(
  read: ReadInDirectory,
  directories: readonly string[],
): Promise<RenderResult> {
  // Each node directory has a copy of the cluster file from the last render. The copy with the highest edition
  // (revision number) is compared with the current file, to record in that file which stores have joined or left.
  const copies = new Map(directories.flatMap((name) => readClusterFileCopy(read, name)));
  const [lastRenderedFile] = [...copies.values()].sort((one, other) => editionOf(other) - editionOf(one));
  const operatorText = readRequired(read, FILE_NAMES.cluster);
  const [document, operatorFile] = [parseDocument(operatorText), parseClusterFile(FILE_NAMES.cluster, operatorText)];
  const text =
    lastRenderedFile && recordStoreChanges(document, operatorFile, lastRenderedFile)
      ? formatClusterYaml(document)
      : operatorText;
  const file = parseClusterFile(FILE_NAMES.cluster, text);
  const clusterFile: NewFile = { path: FILE_NAMES.cluster, text, mode: 'secret' };
  const shared = [
    clusterFile,
    ...filesNamedIn(document).map((path): NewFile => ({ path, text: readRequired(read, path), mode: 'secret' })),
  ];
  const signer = { caCertificates: readRequired(read, FILE_NAMES.caCertificate), key: read(FILE_NAMES.caKey) };
  const stores = new Map(nodesOf(document.toJS() as ClusterFile).map(({ name, store }) => [name, store]));
  const sources = {
    stores,
    cluster: file.cluster,
    signer,
    backups: file.backupTargets.map(({ url }) => url),
    shared,
    read,
  };
  const filesPerNode = await Promise.all(
    nodesOf(file).map((node) => {
      const copy = copies.get(node.name);
      return nodeFiles(node, copy && findNode(copy, node.name)?.node, sources);
    }),
  );
  const nodes = nodesOf(file).map(({ name, http }) => ({ name, host: splitAddress(http).host }));
  const files = [
    clusterFile,
    ...updatedCliSettings(read, file, [...copies.values()]),
    ...filesPerNode.flat(),
    ...hostScripts(nodes),
  ];
  const notes = [
    ...directories
      .filter((name) => !findNode(file, name))
      .map(
        (name) =>
          `${FILE_NAMES.cluster} has no node ${name}. Delete ${FILE_NAMES.nodes}/${name} once that node has left the cluster.`,
      ),
    ...file.backupTargets.flatMap(({ name, url }) => {
      const problem = findBackupPathProblem(url);
      return problem ? `Backups to ${name} will fail on nodes installed with install.sh: ${problem}.` : [];
    }),
  ];
  const changed = files.filter(({ path, text: newText }) => read(path) !== newText);
  // Whether an existing file with this name is overwritten in any node directory.
  const isOverwritten = (name: string): boolean =>
    changed.some(
      ({ path }) =>
        read(path) !== undefined && directories.some((node) => path === `${FILE_NAMES.nodes}/${node}/${name}`),
    );
  const replacesSecret = secretsOfNode(shared).some(isOverwritten);
  const replacesUnit = nodes.some(({ name }) => isOverwritten(systemdUnitName({ cluster: file.cluster, node: name })));
  const installFlags = [
    ...(replacesSecret || replacesUnit || isOverwritten(FILE_NAMES.cluster) ? ['--restart'] : []),
    ...(replacesSecret ? ['--replace-secrets'] : []),
  ];
  return { files: changed, notes, installFlags, nodes };
}

const nodesOf = ({ regions }: ClusterFile) => regions.flatMap(({ nodes }) => nodes);

/** The copy of the cluster file that a node was last given. A corrupt copy is treated as missing. */
function readClusterFileCopy(read: ReadInDirectory, node: string): readonly [node: string, ClusterFile][] {
  try {
    return [
      [
        node,
        parseClusterFile(FILE_NAMES.cluster, readRequired(read, `${FILE_NAMES.nodes}/${node}/${FILE_NAMES.cluster}`)),
      ],
    ];
  } catch (error) {
    if (error instanceof SettingError) return [];
    throw error;
  }
}

/**
 * The files in the cluster directory that the cluster file refers to, such as `secretFile`. Files outside
 * that directory are not copied to the nodes: the operator must provide them on each machine.
 */
function filesNamedIn(document: Document): readonly string[] {
  const paths = new Set<string>();
  visit(document, {
    Pair: (_index, { key, value }) => {
      if (isScalar(key) && /^(?:secret|token|jwks|credentials)File$/.test(String(key.value)) && isScalar(value))
        paths.add(normalize(String(value.value)));
    },
  });
  return [...paths].filter((path) => !isAbsolute(path) && !path.startsWith('../'));
}

/**
 * The cluster directory's `meridian.yaml` has the `endpoint` that commands connect to. If the node at that address
 * has moved or left, returns the file with the first node as the endpoint.
 */
function updatedCliSettings(
  read: ReadInDirectory,
  currentFile: ClusterFile,
  earlierFiles: readonly ClusterFile[],
): readonly NewFile[] {
  const settings = parseDocument(read(FILE_NAMES.settings) ?? '');
  const hasEndpoint = (file: ClusterFile): boolean =>
    nodesOf(file).some(({ http }) => settings.get('endpoint') === `https://${http}`);
  if (settings.errors.length > 0 || hasEndpoint(currentFile) || !earlierFiles.some(hasEndpoint)) return [];
  settings.set('endpoint', `https://${nodesOf(currentFile)[0]?.http}`);
  return [{ path: FILE_NAMES.settings, text: settings.toString() }];
}
