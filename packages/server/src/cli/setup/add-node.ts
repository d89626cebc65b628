import { join, resolve } from 'node:path';
import { parseDocument } from 'yaml';
import { parseClusterFile } from '../../config/cluster-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { quoteForShell } from '../output/printable.ts';
import { addNodes, formatClusterYaml } from './cluster-text.ts';
import { keepOutOfGit, remoteClusterIgnorePatterns } from './git-ignore.ts';
import { allocateNodes, formatAddress, type HostFlags, splitAddress } from './hosts.ts';
import { startInstructionLines } from './new-cluster.ts';
import { createFileReader, FILE_NAMES, listNodeDirectories, type NewFile, replaceFiles } from './new-files.ts';
import { generateNodeDirectories, readRequired } from './render.ts';
import { editionOf } from './store-editions.ts';

/**
 * Implements `meridian add-node`: adds nodes to the cluster directory that `init` generated. `layout
 * apply` then adds them to the running cluster.
 */
export async function addNode(
  hosts: readonly string[],
  flags: HostFlags & { readonly folder: string; readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const directory = resolve(dependencies.workingDirectory, flags.folder);
  const read = createFileReader(directory);
  const previousText = readRequired(read, FILE_NAMES.cluster);
  const file = parseClusterFile(join(directory, FILE_NAMES.cluster), previousText);
  const { regions } = file;
  const existingNodes = regions.flatMap(({ nodes }) => nodes);
  const removedStores = regions.flatMap(({ formerStores }) => formerStores);
  const directories = listNodeDirectories(directory);
  // A new node must not reuse the name of a node, a current or former store, or a node directory.
  const names = [
    ...existingNodes.flatMap(({ name, storeName }) => [name, storeName]),
    ...removedStores.map(({ name }) => name),
    ...directories,
  ];
  const existingNodesOn = (region: string, host: string) =>
    (regions.find(({ name }) => name === region)?.nodes ?? []).filter(
      ({ http }) => splitAddress(http).host.toLowerCase() === host.toLowerCase(),
    );
  // A new node inherits its machine's zone, if all existing nodes there have the same one.
  const zoneOf = (region: string, host: string): string | undefined => {
    const [zone, ...others] = new Set(existingNodesOn(region, host).map((node) => node.zone));
    return others.length === 0 ? zone : undefined;
  };
  const nodes = allocateNodes(
    {
      basePort: String(Math.min(...existingNodes.map(({ http }) => Number(http.split(':').at(-1))))),
      ...flags,
      host: hosts,
    },
    { names, addresses: existingNodes.flatMap(({ http, peer }) => [http, peer]), zoneOf },
  );
  const nodeMissingZone = nodes.find(
    ({ region, zone }) =>
      zone === undefined &&
      regions.some(({ name, nodes: regionNodes }) => name === region && regionNodes.some((one) => one.zone)),
  );
  if (nodeMissingZone)
    throw new SettingError(
      'HOST',
      `the nodes of ${nodeMissingZone.region} have zones, so the new nodes need one too; write ${nodeMissingZone.region}/ZONE=${nodeMissingZone.host}`,
    );
  // The edition is the cluster file's revision number. The new nodes are recorded as joining in the next edition.
  const edition = editionOf(file);
  const document = parseDocument(previousText);
  addNodes(document, nodes, edition + 1);
  const clusterFile: NewFile = { path: FILE_NAMES.cluster, text: formatClusterYaml(document), mode: 'secret' };
  const { files, nodes: allNodes } = await generateNodeDirectories(
    (path) => (path === FILE_NAMES.cluster ? clusterFile.text : read(path)),
    directories,
  );
  const previousFileName = `cluster-${edition}.yaml`;
  replaceFiles(directory, [{ path: previousFileName, text: previousText, mode: 'secret' }, clusterFile, ...files]);
  keepOutOfGit(directory, remoteClusterIgnorePatterns(document.hasIn(['alerts', 'webhook'])));
  const neighborsInOtherZones = nodes.flatMap(({ region, host, zone }) =>
    existingNodesOn(region, host).flatMap((other) => (zone !== undefined && other.zone !== zone ? [other.name] : [])),
  );
  if (neighborsInOtherZones.length > 0)
    await printLine(dependencies.stderr, otherZoneWarning([...new Set(neighborsInOtherZones)]));
  if (flags.json)
    return printLine(dependencies.stdout, JSON.stringify({ clusterFile: join(directory, FILE_NAMES.cluster), nodes }));
  const lines = [
    `Added ${nodes.map(({ name, host, port }) => `${name} (${formatAddress(host, port)})`).join(', ')} to ${FILE_NAMES.cluster}. The previous version is saved as ${previousFileName}.`,
    '',
    ...startInstructionLines(nodes, allNodes, flags.folder),
    '',
    'Then add them to the layout:',
    `  ${flags.folder === '.' ? '' : `cd ${quoteForShell(flags.folder)} && `}meridian layout apply ${FILE_NAMES.cluster}`,
    'Afterwards, copy and install the directories of the other nodes again, so that they have the new file. They need no restart.',
  ];
  await printLine(dependencies.stderr, lines.join('\n'));
}

function otherZoneWarning(names: readonly string[]): string {
  return `Warning: the new nodes share a machine with ${names.join(', ')}, but not a zone, so two replicas of a key can fail together. Give all nodes of that machine the same "zone" in ${FILE_NAMES.cluster}, and run "meridian render".`;
}
