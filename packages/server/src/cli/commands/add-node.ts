import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseDocument } from 'yaml';
import { parseClusterFile } from '../../config/cluster-file.ts';
import { readNamedFile } from '../../config/read-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine } from '../output/print.ts';
import { shellWord } from '../output/printable.ts';
import { addNodes, textOf } from '../setup/cluster-text.ts';
import { keepOutOfGit, privateOnHosts } from '../setup/git-ignore.ts';
import { addressOf, type HostFlags, nodesOn } from '../setup/hosts.ts';
import { startLines } from '../setup/new-cluster.ts';
import { NAMES, type NewFile, writeNewFiles } from '../setup/new-files.ts';
import { nodeFiles } from '../setup/node-folder.ts';

/** Adds nodes to the folder that `init` has written. The running cluster takes them in with `layout apply`. */
export async function addNode(
  hosts: readonly string[],
  flags: HostFlags & { readonly folder: string; readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const folder = resolve(dependencies.folder, flags.folder);
  const read = (name: string): string =>
    readNamedFile(
      join(folder, name),
      'there is no such file; run this in a folder that "meridian init --host ..." has written, or name it with --folder',
    ).toString();
  const before = read(NAMES.cluster);
  const { cluster, regions } = parseClusterFile(join(folder, NAMES.cluster), before);
  const authority = { certificate: read(NAMES.root), key: read(NAMES.rootKey) };
  const present = regions.flatMap(({ nodes }) => nodes);
  const former = regions.flatMap(({ formerStores }) => formerStores);
  const names = [...present.flatMap(({ name, storeName }) => [name, storeName]), ...former.map(({ name }) => name)];
  const nodes = nodesOn(
    { basePort: String(Math.min(...present.map(({ http }) => Number(http.split(':').at(-1))))), ...flags, host: hosts },
    { names, addresses: present.flatMap(({ http, peer }) => [http, peer]) },
  );
  const zoneless = nodes.find(
    ({ region, zone }) =>
      zone === undefined && regions.some(({ name, nodes: own }) => name === region && own.some((one) => one.zone)),
  );
  if (zoneless)
    throw new SettingError(
      'HOST',
      `the nodes of ${zoneless.region} have zones, so write ${zoneless.region}/ZONE=${zoneless.host}`,
    );
  const version = Math.max(...present.map(({ joined }) => joined), ...former.map(({ left }) => left));
  const document = parseDocument(before);
  addNodes(document, nodes, version + 1);
  const text = textOf(document);
  parseClusterFile(join(folder, NAMES.cluster), text);
  const shared = [NAMES.secret, NAMES.backupCredentials]
    .filter((path) => path === NAMES.secret || existsSync(join(folder, path)))
    .map((path): NewFile => ({ path, text: read(path), mode: 'secret' }))
    .concat({ path: NAMES.cluster, text, mode: 'secret' });
  const kept = `cluster-${version}.yaml`;
  const ofNodes = await Promise.all(nodes.map((node) => nodeFiles(node, cluster, authority, shared)));
  writeNewFiles(folder, [{ path: kept, text: before, mode: 'secret' }, ...ofNodes.flat()]);
  writeFileSync(join(folder, NAMES.cluster), text);
  // A copy that somebody has changed is left alone.
  for (const copy of present.map(({ name }) => join(folder, NAMES.nodes, name, NAMES.cluster)))
    if (existsSync(copy) && readFileSync(copy, 'utf8') === before) copyFileSync(join(folder, NAMES.cluster), copy);
  keepOutOfGit(folder, privateOnHosts(document.hasIn(['alerts', 'webhook'])));
  if (flags.json)
    return printLine(dependencies.stdout, JSON.stringify({ clusterFile: join(folder, NAMES.cluster), nodes }));
  const lines = [
    `Added ${nodes.map(({ name, host, port }) => `${name} (${addressOf(host, port)})`).join(', ')} to ${NAMES.cluster}. The file as it was is ${kept}.`,
    '',
    ...startLines(nodes, flags.folder, shellWord),
    '',
    'Then let the cluster take them in:',
    `  ${flags.folder === '.' ? '' : `cd ${shellWord(flags.folder)} && `}meridian layout apply ${NAMES.cluster}`,
    'Afterwards, copy and install the folders of the other nodes again, so that they have the new file. They need no restart.',
  ];
  await printLine(dependencies.stderr, lines.join('\n'));
}
