import { existsSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { NAME_PATTERN } from '../../config/cluster-schema.ts';
import { writePrivateFile } from '../../config/private-file.ts';
import { createSecretFile } from '../../config/secret-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { hashOfToken, newToken } from '../../config/token-file.ts';
import type { Dependencies } from '../dependencies.ts';
import { printLine, styles } from '../output/print.ts';
import { quoteForShell } from '../output/printable.ts';
import { table } from '../output/table.ts';
import { makeDirectory } from './directories.ts';
import { keepOutOfGit, LOCAL_CLUSTER_IGNORE_PATTERNS, remoteClusterIgnorePatterns } from './git-ignore.ts';
import { PEER_PORT_OFFSET, REDIS_PORT_OFFSET } from './hosts.ts';
import type { ClusterFlags } from './new-cluster.ts';
import { FILE_NAMES, writeNewFiles } from './new-files.ts';

const { cluster: CLUSTER_FILE, secret: SECRET_FILE, token: TOKEN_FILE } = FILE_NAMES;
const NODE = 'node-1';
const HTTP = '127.0.0.1:8001';

type InitFlags = ClusterFlags & { readonly json?: boolean };

/**
 * Implements `meridian init`: writes the files of a new cluster with access control. Without `--host`,
 * the cluster has one node on this machine.
 */
export async function init(directoryArgument: string, flags: InitFlags, dependencies: Dependencies): Promise<void> {
  const { json, ...flagsRequiringHost } = flags;
  // In `--host us=A eu=B`, the second machine lacks its own `--host`, and is parsed as the directory.
  if (flags.host && directoryArgument.includes('='))
    throw new SettingError('--host', `each machine needs its own --host, so add one before '${directoryArgument}'`);
  if (flags.host) return initOnHosts(directoryArgument, flags, dependencies);
  if (Object.keys(flagsRequiringHost).length > 0)
    throw new SettingError(
      '--host',
      'required by the other flags that you gave; add --host REGION=HOST for each machine',
    );
  const directory = resolve(dependencies.workingDirectory, directoryArgument);
  makeDirectory(directory, directoryArgument);
  const clusterFile = join(directory, CLUSTER_FILE);
  const secretFile = join(directory, SECRET_FILE);
  const tokenFile = join(directory, TOKEN_FILE);
  const existing = [clusterFile, secretFile, tokenFile].find((file) => existsSync(file));
  if (existing !== undefined)
    throw new SettingError(
      existing,
      'exists already, so nothing was written; choose another directory for the new cluster',
    );
  const token = newToken();
  keepOutOfGit(directory, LOCAL_CLUSTER_IGNORE_PATTERNS);
  createSecretFile(secretFile);
  writePrivateFile(tokenFile, token);
  writeFileSync(clusterFile, clusterText(nameFor(directory), hashOfToken(token)), { flag: 'wx' });
  if (json) {
    const written = { clusterFile, secretFile, tokenFile, node: NODE, endpoint: `http://${HTTP}`, token };
    return printLine(dependencies.stdout, JSON.stringify(written));
  }
  const cluster =
    directory === resolve(dependencies.workingDirectory)
      ? ''
      : ` --cluster ${quoteForShell(join(directoryArgument, CLUSTER_FILE))}`;
  await printLine(
    dependencies.stderr,
    `Wrote ${CLUSTER_FILE}, ${SECRET_FILE} and ${TOKEN_FILE} to ${directory}.

Start the node:
  meridian serve${cluster}
Then write a first value in another terminal:
  meridian put hello world --token-file ${quoteForShell(join(directoryArgument, TOKEN_FILE))}

The admin token, which grants full access to the cluster:`,
  );
  await printLine(dependencies.stdout, token);
}

async function initOnHosts(directoryArgument: string, flags: InitFlags, dependencies: Dependencies): Promise<void> {
  // Imported lazily, because the certificate libraries are slow to load.
  const { newCluster, startInstructionLines } = await import('./new-cluster.ts');
  const directory = resolve(dependencies.workingDirectory, directoryArgument);
  const { files, nodes, endpoint, token, warnings } = await newCluster(
    nameFor(directory),
    flags,
    dependencies.workingDirectory,
  );
  makeDirectory(directory, directoryArgument);
  writeNewFiles(directory, files);
  keepOutOfGit(directory, remoteClusterIgnorePatterns(flags.alertWebhook !== undefined));
  if (flags.json) {
    const [clusterFile, secretFile, tokenFile, caFile] = [
      FILE_NAMES.cluster,
      FILE_NAMES.secret,
      FILE_NAMES.token,
      FILE_NAMES.caCertificate,
    ].map((name) => join(directory, name));
    return printLine(
      dependencies.stdout,
      JSON.stringify({ clusterFile, secretFile, tokenFile, caFile, endpoint, token, nodes }),
    );
  }
  const rows = nodes.map(({ name, zone = '', host, port }) => [
    name,
    zone,
    host,
    ...[0, PEER_PORT_OFFSET, REDIS_PORT_OFFSET].map((offset) => String(port + offset)),
  ]);
  const columns = ['NODE', 'ZONE', 'HOST', 'HTTPS', 'PEERS', 'REDIS'].map((title) => ({ title }));
  const secrets = [FILE_NAMES.token, FILE_NAMES.caKey, ...(flags.backup === undefined ? [] : [FILE_NAMES.backupKey])];
  const lines = [
    `Wrote a cluster with TLS and access control to ${directory}.`,
    '',
    ...table(columns, rows, styles(dependencies).err),
    '',
    ...startInstructionLines(nodes, nodes, directoryArgument),
    '',
    'Then check it:',
    `  cd ${quoteForShell(directoryArgument)} && meridian doctor`,
    '',
    `These files are not copied to any node: ${secrets.join(', ')}. Keep a copy in a safe place.`,
    'The .gitignore in that directory keeps all files with secrets out of git.',
    ...(flags.backup === undefined ? [] : [`Without ${FILE_NAMES.backupKey}, no backup can be read.`]),
    ...warnings,
  ];
  await printLine(dependencies.stderr, lines.join('\n'));
}

/** The cluster name: the directory's name, if that is a valid cluster name. */
function nameFor(directory: string): string {
  const name = basename(directory).toLowerCase();
  return new RegExp(NAME_PATTERN).test(name) ? name : 'meridian';
}

function clusterText(name: string, sha256: string): string {
  return `# Written by \`meridian init\`. The page "Settings" of the manual explains each field.
cluster: ${name}
secretFile: ./${SECRET_FILE}
regions:
  - name: home
    # The place of the region on the map, in degrees.
    latitude: 0
    longitude: 0
    nodes:
      - name: ${NODE}
        http: ${HTTP}
        peer: 127.0.0.1:9001
        store: ./data/${NODE}
access:
  tokens:
    # The SHA-256 of the token in ${TOKEN_FILE}. More tokens: \`meridian token create\`.
    - name: admin
      sha256: ${sha256}
      roles: [admin]
`;
}
