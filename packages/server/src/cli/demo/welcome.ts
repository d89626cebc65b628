// Builds the welcome text that `meridian demo` prints once its cluster is running.

import { dirname, join, relative } from 'node:path';
import { durationText } from '@meridian/client/reports/figures';
import { type ClusterFile, linkRttMs } from '../../config/cluster-file.ts';
import { findMeasuredRegion } from '../../config/measured-regions.ts';
import type { Dependencies } from '../dependencies.ts';
import { quoteForShell } from '../output/printable.ts';
import type { Style } from '../output/style.ts';
import { table } from '../output/table.ts';
import { SUPERUSER } from '../postgres/postgres-server.ts';
import type { Credentials, DemoSecurity } from './demo-security.ts';
import { nodesOf } from './nodes.ts';
import { PASSWORD_FILE } from './region-database.ts';
import { RESTART_DELAY_MS } from './supervised-process.ts';

interface DemoFeatures {
  readonly hasWan: boolean;
  readonly hasConsole: boolean;
  /** The address at which each node accepts Redis clients, in the order of `nodesOf`. */
  readonly redis: readonly string[];
  /** Whether `add-node` needs `--data-dir` to find this demo. */
  readonly hasOwnDataDir?: boolean;
}

/** What the demo prints when its regions are ready: their URLs, and commands to try. */
export function welcomeLines(
  file: ClusterFile,
  protection: DemoSecurity,
  { hasWan, hasConsole, redis, hasOwnDataDir }: DemoFeatures,
  { selfCommand, workingDirectory: directory }: Pick<Dependencies, 'selfCommand' | 'workingDirectory'>,
  style: Style,
): string[] {
  const command = cliCommandName(selfCommand);
  const { credentials } = protection;
  const steps = credentials
    ? secureSteps(file, protection, credentials, command, directory)
    : insecureSteps(file, hasWan, command);
  const dataDir = hasOwnDataDir ? ` --data-dir ${pathFrom(directory, dirname(file.path))}` : '';
  const lines = suggestionLines(
    [
      ...steps,
      ...crashSteps(file, directory),
      ['add a node', `${command} demo add-node${dataDir}`],
      ...databaseSteps(file, directory),
    ],
    style,
  );
  const tokens = credentials
    ? ['', `administrator's token  ${credentials.admin.token}`, `reader's token         ${credentials.reader.token}`]
    : [];
  const page = `${protection.urlOf(file.regions[0]?.nodes[0]?.http ?? '')}/console/`;
  return [
    '',
    ...(hasConsole ? [`See it in a browser: ${style('cyan', page)}`, ''] : []),
    ...(isRegionInZones(file)
      ? zoneLines(file, protection, redis, style)
      : [
          ...regionLines(file, protection, hasWan, style),
          ...additionalNodeLines(file),
          ...redisLines(file, redis, style),
        ]),
    ...cacheLines(file, style),
    ...tokens,
    '',
    ...lines,
    '',
  ];
}

/**
 * The CLI command to show in suggestions. `self`, the command that started this process, reveals whether Meridian is
 * installed as a package.
 */
export function cliCommandName(self: readonly string[]): string {
  return self.some((part) => part.includes('node_modules/meridian/')) ? 'npx meridian' : 'bin/meridian';
}

export function suggestionLines(steps: readonly Suggestion[], style: Style): string[] {
  return steps.flatMap(([what, line]) => [...(what === '' ? [] : [style('dim', `To ${what}:`)]), line]);
}

/** The shorter of the relative and the absolute path, quoted for the shell. */
function pathFrom(directory: string, path: string): string {
  const relativePath = relative(directory, path) || '.';
  return quoteForShell(relativePath.length < path.length ? relativePath : path);
}

function additionalNodeLines(file: ClusterFile): readonly string[] {
  const { regions } = file;
  const [count, last] = [regions[0]?.nodes.length ?? 1, nodesOf(file).at(-1)?.http.split(':').at(-1)];
  if (regions.every(({ nodes }) => nodes.length === count))
    return count === 1 ? [] : ['', `Each region has ${count} nodes. The others have the next ports, up to ${last}.`];
  const additionalNodes = regions.flatMap(({ nodes }) => nodes.slice(1));
  return [
    '',
    `Further nodes: ${additionalNodes.map(({ name, http }) => `${name} on port ${http.split(':').at(-1)}`).join(', ')}`,
  ];
}

function redisLines(file: ClusterFile, redis: readonly string[], style: Style): readonly string[] {
  const nodes = nodesOf(file);
  const addresses = file.regions.flatMap(
    ({ nodes: [first] }) => redis[nodes.findIndex(({ name }) => name === first?.name)] ?? [],
  );
  return addresses.length > 0 ? ['', `Redis addresses, one per region: ${style('cyan', addresses.join(' '))}`] : [];
}

/** Such a demo shows its nodes where others show their regions. */
function isRegionInZones({ regions }: ClusterFile): boolean {
  return regions.length === 1 && regions[0]?.nodes[0]?.zone !== undefined;
}

function zoneLines(file: ClusterFile, { urlOf }: DemoSecurity, redis: readonly string[], style: Style): string[] {
  const titles = ['  NODE', 'ZONE', 'URL', ...(redis.length > 0 ? ['REDIS'] : [])];
  const rows = nodesOf(file).map(({ name, zone = '', http }, at) => [
    `${style('green', '●')} ${style('bold', name)}`,
    zone,
    ...[urlOf(http), ...redis.slice(at, at + 1)].map((address) => style('cyan', address)),
  ]);
  return table(
    titles.map((title) => ({ title })),
    rows,
    style,
  );
}

function crashSteps(file: ClusterFile, directory: string): readonly Suggestion[] {
  if (!isRegionInZones(file)) return [];
  const pidFile = pathFrom(directory, join(dirname(file.path), `${nodesOf(file).at(-1)?.name}.pid`));
  return [[`crash a node, which restarts after ${RESTART_DELAY_MS / 1_000} s`, `kill -9 $(cat ${pidFile})`]];
}

/** Where the suggestions write and read: in the first and the last region, or at such nodes of a region in zones. */
function endsOf(file: ClusterFile): readonly { readonly name: string; readonly http: string }[] {
  const places = isRegionInZones(file)
    ? nodesOf(file)
    : file.regions.map(({ name, nodes }) => ({ name, http: nodes[0]?.http ?? '' }));
  return [...places.slice(0, 1), ...places.slice(-1)];
}

function cacheLines(file: ClusterFile, style: Style): readonly string[] {
  const cache = nodesOf(file)[0]?.cache;
  return cache === undefined ? [] : [`Redis cache in front of PostgreSQL: ${style('cyan', new URL(cache).host)}`];
}

function databaseSteps({ regions: [first], path }: ClusterFile, directory: string): readonly Suggestion[] {
  const store = first?.nodes[0]?.store ?? '';
  if (!store.includes('://')) return [];
  const { hostname, port } = new URL(store);
  const password = `PGPASSWORD=$(cat ${pathFrom(directory, join(dirname(path), PASSWORD_FILE))})`;
  return [
    [`open the PostgreSQL of ${first?.name}`, `${password} psql -h ${hostname} -p ${port} -U ${SUPERUSER} postgres`],
  ];
}

/** The maximum number of round-trip columns in the table of regions. More would not fit into 80 characters. */
const ROUND_TRIPS_SHOWN_MAX = 2;

/** The regions with their round-trip times. Each link is shown once. */
function regionLines(file: ClusterFile, { urlOf }: DemoSecurity, hasWan: boolean, style: Style): string[] {
  const roundTripRegions = hasWan
    ? file.regions.slice(0, Math.min(ROUND_TRIPS_SHOWN_MAX, file.regions.length - 1))
    : [];
  const columns = [
    { title: '  REGION' },
    { title: 'PLACE' },
    { title: 'URL' },
    ...roundTripRegions.map(({ name }) => ({ title: `↔ ${name}`, align: 'right' as const })),
  ];
  const rows = file.regions.map((region, row) => [
    `${style('green', '●')} ${style('bold', region.name)}`,
    findMeasuredRegion(region.name)?.city ?? '',
    style('cyan', urlOf(region.nodes[0]?.http ?? '')),
    ...roundTripRegions.map(({ name }, column) =>
      column < row ? durationText(Math.round(linkRttMs(file, region.name, name))) : '',
    ),
  ]);
  return table(columns, rows, style);
}

/** A description and its command. A command with an empty description belongs to the previous step. */
export type Suggestion = readonly [what: string, command: string];

/** The commands to try in a demo without TLS and access control. */
function insecureSteps(file: ClusterFile, hasWan: boolean, command: string): readonly Suggestion[] {
  const [first, last] = endsOf(file);
  const second = file.regions[1];
  const [firstUrl, lastUrl] = [`http://${first?.http}`, `http://${last?.http}`];
  const endpoint = firstUrl === 'http://127.0.0.1:8001' ? '' : ` --endpoint ${firstUrl}`;
  const steps: Suggestion[] = [
    [
      `write in ${first?.name}, read in ${last?.name}`,
      // Avoids `--json`, which curl 7.81 on Ubuntu 22.04 lacks.
      `curl -X PUT -H 'Content-Type: application/json' -d '{"value":"world"}' ${firstUrl}/kv/hello`,
    ],
    ['', `curl ${lastUrl}/kv/hello`],
    [`watch the status of the ${isRegionInZones(file) ? 'nodes' : 'regions'}`, `${command} status --watch${endpoint}`],
  ];
  if (hasWan && second)
    steps.push(
      [
        file.regions.length > 2 ? 'cut a link, so that another region relays' : 'cut a link',
        `${command} wan cut ${first?.name} ${second.name}${endpoint}`,
      ],
      ['isolate a region', `${command} wan split ${last?.name}${endpoint}`],
      ['restore all links', `${command} wan heal${endpoint}`],
    );
  steps.push(['read about the API', `${firstUrl}/docs`]);
  return steps;
}

/** The commands to try with `--secure`. Paths are relative to the working directory, so that the commands are short. */
function secureSteps(
  file: ClusterFile,
  { urlOf }: DemoSecurity,
  credentials: Credentials,
  command: string,
  directory: string,
): readonly Suggestion[] {
  const { caFile, admin, reader } = credentials;
  const [ca, adminFile, readerFile] = [caFile, admin.file, reader.file].map((path) =>
    quoteForShell(relative(directory, path)),
  );
  const [first, last] = endsOf(file);
  const [firstUrl, lastUrl] = [urlOf(first?.http ?? ''), urlOf(last?.http ?? '')];
  return [
    ['let the command line trust the nodes, and be the administrator', `export MERIDIAN_ENDPOINT=${firstUrl}`],
    ['', `export MERIDIAN_CA_FILE=${ca} MERIDIAN_TOKEN_FILE=${adminFile}`],
    [`write in ${first?.name}, read in ${last?.name}`, `${command} put hello world`],
    ['', `${command} get hello --endpoint ${lastUrl}`],
    ['see a rejection, because the reader may not write', `${command} put hello moon --token-file ${readerFile}`],
    ['read with curl', `curl --cacert ${ca} -H "Authorization: Bearer $(cat ${readerFile})" ${firstUrl}/kv/hello`],
  ];
}
