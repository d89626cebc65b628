import { existsSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { NAME_PATTERN } from '../../config/cluster-schema.ts';
import { writePrivateFile } from '../../config/private-file.ts';
import { makeSecret } from '../../config/secret-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { hashOfToken, newToken } from '../../config/token-file.ts';
import type { Dependencies } from '../dependencies.ts';
import { makeFolder } from '../folders.ts';
import { printLine } from '../output/print.ts';
import { shellWord } from '../output/printable.ts';

const CLUSTER_FILE = 'cluster.yaml';
const SECRET_FILE = 'cluster.secret';
const TOKEN_FILE = 'admin.token';
const NODE = 'node-1';
const HTTP = '127.0.0.1:8001';

/** Writes the files of a new cluster with access control. */
export async function init(
  given: string,
  { json }: { readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const folder = resolve(dependencies.folder, given);
  makeFolder(folder, given);
  const clusterFile = join(folder, CLUSTER_FILE);
  const secretFile = join(folder, SECRET_FILE);
  const tokenFile = join(folder, TOKEN_FILE);
  const existing = [clusterFile, secretFile, tokenFile].find((file) => existsSync(file));
  if (existing !== undefined) throw new SettingError(existing, 'exists already, so nothing was written');
  const token = newToken();
  makeSecret(secretFile);
  writePrivateFile(tokenFile, token);
  writeFileSync(clusterFile, clusterText(nameFor(folder), hashOfToken(token)), { flag: 'wx' });
  if (json) {
    const written = { clusterFile, secretFile, tokenFile, node: NODE, endpoint: `http://${HTTP}`, token };
    return printLine(dependencies.stdout, JSON.stringify(written));
  }
  const cluster = folder === resolve(dependencies.folder) ? '' : ` --cluster ${shellWord(join(given, CLUSTER_FILE))}`;
  await printLine(
    dependencies.stderr,
    `Wrote ${CLUSTER_FILE}, ${SECRET_FILE} and ${TOKEN_FILE} to ${folder}.

Start the node:
  meridian serve${cluster}
Then write a first value in another terminal:
  meridian put hello world --token-file ${shellWord(join(given, TOKEN_FILE))}

The token of the administrator. Whoever has it may do everything:`,
  );
  await printLine(dependencies.stdout, token);
}

/** The name of the folder, if a cluster can have it. */
function nameFor(folder: string): string {
  const name = basename(folder).toLowerCase();
  return new RegExp(NAME_PATTERN).test(name) ? name : 'meridian';
}

function clusterText(name: string, sha256: string): string {
  return `# Written by \`meridian init\`. docs/reference/settings.md explains each field.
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
