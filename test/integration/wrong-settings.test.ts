// @module-tag ci

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '@meridian/server/cli/command-line.testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { freeBasePort } from '../support/free-ports.ts';
import { runMeridian } from '../support/meridian-process.ts';

interface Case {
  readonly what: string;
  readonly args: readonly string[];
  /** Changes the valid cluster file. `P` stands for a free port, and `TAKEN` for a port in use. */
  readonly cluster?: (text: string) => string;
  readonly env?: Readonly<Record<string, string>>;
  /** More files by name. */
  readonly files?: Readonly<Record<string, string>>;
  readonly line: RegExp;
  readonly code: number;
}

const SERVE = ['serve', '--cluster', 'cluster.yaml', '--node', 'us-1'];
const CLUSTER = `cluster: shop
secretFile: ./cluster.secret
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - { name: us-1, http: "127.0.0.1:P0", peer: "127.0.0.1:P1", store: ./us-1 }
  - name: eu-central
    latitude: 50.1
    longitude: 8.7
    nodes:
      - { name: eu-1, http: "127.0.0.1:P2", peer: "127.0.0.1:P3", store: ./eu-1 }
`;

const CASES: readonly Case[] = [
  { what: 'an unknown command', args: ['srve'], line: /unknown command 'srve'/, code: 2 },
  { what: 'an unknown flag', args: [...SERVE, '--wan-lob'], line: /unknown option '--wan-lob'/, code: 2 },
  {
    what: 'an unknown variable',
    args: SERVE,
    env: { MERIDIAN_LOG_LEVLE: 'info' },
    line: /MERIDIAN_LOG_LEVLE: there is no such setting.*MERIDIAN_LOG_LEVEL/,
    code: 2,
  },
  {
    what: 'an unknown log level',
    args: SERVE,
    env: { MERIDIAN_LOG_LEVEL: 'loud' },
    line: /MERIDIAN_LOG_LEVEL: expected one of .*found 'loud'/,
    code: 2,
  },
  {
    what: 'an invalid size',
    args: [...SERVE, '--value-bytes-max', '8 MB'],
    line: /--value-bytes-max: expected bytes.*found '8 MB'/,
    code: 2,
  },
  {
    what: 'a port out of range',
    args: ['demo', '--base-port', '70000'],
    line: /--base-port: expected a whole number from 1 to 63000, found '70000'/,
    code: 2,
  },
  {
    what: 'an unknown region',
    args: ['demo', '--regions', 'us-east,eu-centrl'],
    line: /--regions: unknown region 'eu-centrl'.*eu-central/,
    code: 2,
  },
  {
    what: 'an unknown engine',
    args: ['demo', '--engine', 'oracle'],
    line: /--engine: expected leveldb or postgres, found 'oracle'/,
    code: 2,
  },
  {
    what: 'a missing node name',
    args: ['serve', '--cluster', 'cluster.yaml'],
    line: /--node: name the node/,
    code: 2,
  },
  {
    what: 'a node that is not in the cluster file',
    args: ['serve', '--cluster', 'cluster.yaml', '--node', 'us-2'],
    line: /has no node 'us-2'.*us-1/,
    code: 2,
  },
  {
    what: 'a missing cluster file',
    args: ['serve', '--cluster', 'none.yaml', '--node', 'us-1'],
    line: /none\.yaml: there is no such cluster file/,
    code: 2,
  },
  {
    what: 'a cluster file that is not YAML',
    args: SERVE,
    cluster: (text) => `${text}  - [`,
    line: /cluster\.yaml: .+/,
    code: 2,
  },
  {
    what: 'an unknown field',
    args: SERVE,
    cluster: (text) => text.replace('latitude', 'lattitude'),
    line: /cluster\.yaml: regions\[0\]\.lattitude: unknown field.*latitude/,
    code: 2,
  },
  {
    what: 'an invalid latitude',
    args: SERVE,
    cluster: (text) => text.replace('38.9', '138.9'),
    line: /regions\[0\]\.latitude: .*138\.9/,
    code: 2,
  },
  {
    what: 'two nodes with one name',
    args: SERVE,
    cluster: (text) => text.replace('name: eu-1', 'name: us-1'),
    line: /regions\[1\]\.nodes\[0\]\.name: the node 'us-1' is already used/,
    code: 2,
  },
  {
    what: 'two nodes at one address',
    args: SERVE,
    cluster: (text) => text.replace('P2', 'P0'),
    line: /regions\[1\]\.nodes\[0\]\.http: the address .* is already used/,
    code: 2,
  },
  {
    what: 'two nodes on one store',
    args: SERVE,
    cluster: (text) => text.replace('./eu-1', 'us-1/'),
    line: /regions\[1\]\.nodes\[0\]\.store: the embedded store/,
    code: 2,
  },
  {
    what: 'an address without a port',
    args: SERVE,
    cluster: (text) => text.replace('"127.0.0.1:P0"', 'localhost'),
    line: /regions\[0\]\.nodes\[0\]\.http: 'localhost' is not host:port/,
    code: 2,
  },
  {
    what: 'a database without a user',
    args: SERVE,
    cluster: (text) => text.replace('./us-1', '"postgres://db/shop"'),
    line: /nodes\[0\]\.store: the URL has no user/,
    code: 2,
  },
  {
    what: 'a link to an unknown region',
    args: SERVE,
    cluster: (text) => `${text}wan: { rtt: { "us-east|mars": 9000 } }\n`,
    line: /wan\.rtt\["us-east\|mars"\]: there is no region 'mars'/,
    code: 2,
  },
  {
    what: 'a missing secret file',
    args: SERVE,
    cluster: (text) => text.replace('cluster.secret', 'no.secret'),
    line: /no\.secret: there is no such secret file/,
    code: 2,
  },
  {
    what: 'a secret that is too short',
    args: SERVE,
    cluster: (text) => text.replace('cluster.secret', 'short.secret'),
    files: { 'short.secret': 'hunter2' },
    line: /short\.secret: the secret has 7 bytes, at least 16/,
    code: 2,
  },
  {
    what: 'an unknown key in the settings file',
    args: SERVE,
    files: { 'meridian.yaml': 'log-levle: info\n' },
    line: /meridian\.yaml: log-levle: there is no such setting.*log-level/,
    code: 2,
  },
  {
    what: 'a missing settings file',
    args: SERVE,
    env: { MERIDIAN_CONFIG: 'none.yaml' },
    line: /none\.yaml: there is no such settings file/,
    code: 2,
  },
  {
    what: 'an HTTP port in use',
    args: SERVE,
    cluster: (text) => text.replace('P0', 'TAKEN'),
    line: /Cannot listen on 127\.0\.0\.1:\d+: another process uses it/,
    code: 1,
  },
  {
    what: 'a peer port in use',
    args: SERVE,
    cluster: (text) => text.replace('P1', 'TAKEN'),
    line: /Cannot listen on 127\.0\.0\.1:\d+: another process uses it/,
    code: 1,
  },
  {
    what: 'a file in place of the store',
    args: SERVE,
    cluster: (text) => text.replace('./us-1', './a-file'),
    files: { 'a-file': 'x' },
    line: /a-file is not a directory/,
    code: 1,
  },
  {
    what: 'a store below a file',
    args: SERVE,
    cluster: (text) => text.replace('./us-1', './a-file/us-1'),
    files: { 'a-file': 'x' },
    line: /a-file.*is not a directory/,
    code: 1,
  },
  {
    what: 'invalid data in the store',
    args: SERVE,
    files: { 'us-1/data.mdb': 'x'.repeat(10_000) },
    line: /us-1 cannot be opened: data\.mdb is not a database/,
    code: 1,
  },
  {
    what: 'an invalid endpoint',
    args: ['get', 'a', '--endpoint', 'ftp://127.0.0.1'],
    line: /--endpoint: expected an http or https URL/,
    code: 2,
  },
];

/** Other mistakes are found before the code of the node is loaded, and need no process of their own. */
const isFoundByNode = (code: number) => code === 1;

async function inThisProcess(args: readonly string[], directory: string, env: Readonly<Record<string, string>>) {
  const { code, out, err } = await runCommand(args, { folder: directory, env });
  const lines = (text: string) => text.split('\n').filter((line) => line !== '');
  return { code, stdout: lines(out), stderr: lines(err) };
}

describe('a wrong setting stops the start with one line', () => {
  let taken: Server;
  let takenPort: number;
  let root: string;

  beforeAll(async () => {
    root = await mkdtemp(join(tmpdir(), 'meridian-settings-'));
    takenPort = await freeBasePort(1);
    taken = createServer();
    await new Promise<void>((resolve) => taken.listen(takenPort, '127.0.0.1', resolve));
  });

  afterAll(async () => {
    await new Promise((resolve) => taken.close(resolve));
    await rm(root, { recursive: true, force: true });
  });

  it.concurrent.each(CASES.map((one) => [one.what, one] as const))(
    '%s',
    async (what, { args, cluster = (text) => text, env = {}, files = {}, line, code }) => {
      const directory = join(root, what.replaceAll(' ', '-'));
      const basePort = await freeBasePort(4);
      await mkdir(join(directory, 'us-1'), { recursive: true });
      const text = cluster(CLUSTER)
        .replaceAll(/P(\d)/g, (_, at: string) => String(basePort + Number(at)))
        .replaceAll('TAKEN', String(takenPort));
      await writeFile(join(directory, 'cluster.yaml'), text);
      await writeFile(join(directory, 'cluster.secret'), 'a secret of more than sixteen bytes', { mode: 0o600 });
      for (const [name, content] of Object.entries(files)) await writeFile(join(directory, name), content);
      const ended = await (isFoundByNode(code)
        ? runMeridian(args, { folder: directory, env })
        : inThisProcess(args, directory, env));
      expect(ended.stderr).toEqual([expect.stringMatching(new RegExp(`^meridian: .*${line.source}`))]);
      expect(ended.stdout.filter((line) => !line.startsWith('{'))).toEqual([]);
      expect(ended.code).toBe(code);
    },
  );
});
