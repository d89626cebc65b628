// @module-tag ci

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { requireLinux } from '../support/requirements.ts';
import { ROOT } from '../tiers/tiers.ts';

const VARIABLES = {
  MEMBER_1: '127.0.0.1',
  MEMBER_2: '127.0.0.2',
  MEMBER_3: '127.0.0.3',
  SUPERUSER_PASSWORD: 'a',
  REPLICATION_PASSWORD: 'b',
  API_PASSWORD: 'c',
};
const HOSTS = '127.0.0.1:2379,127.0.0.2:2379,127.0.0.3:2379';
const SETTINGS = {
  v2: { PATRONI_ETCD_HOSTS: HOSTS, ETCD_ENABLE_V2: 'true' },
  v3: { PATRONI_ETCD3_HOSTS: HOSTS, ETCD_AUTO_COMPACTION_RETENTION: '1h' },
};

let root: string;
beforeAll(() => requireLinux('deploy/patroni/configure'));
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'meridian-configure-'));
});
afterEach(() => rmSync(root, { recursive: true }));

/** The programs only print their versions. An empty version stands for a missing program. */
function configure(api: string | undefined, etcd = '3.5.16', patroni = '4.0.7') {
  const outputs = {
    initdb: '',
    etcd: etcd && `etcd Version: ${etcd}\nGo Version: go1.24.0`,
    patroni: patroni && `patroni ${patroni}`,
  };
  for (const [name, output] of Object.entries(outputs))
    writeFileSync(join(root, name), `#!/bin/sh\n${output ? `echo '${output}'` : 'exit 127'}\n`, { mode: 0o755 });
  const env = { ...VARIABLES, ETCD_API: api, PREFIX: root, POSTGRES_BIN: root, PATH: `${root}:${process.env.PATH}` };
  return spawnSync(join(ROOT, 'deploy/patroni/configure'), ['1'], { env, encoding: 'utf8' });
}

function apiSettings(): object {
  const texts = ['etc/default/etcd', 'etc/patroni_env.conf'].map((file) => readFileSync(join(root, file), 'utf8'));
  const all = Object.entries(parseEnv(texts.join('')));
  return Object.fromEntries(all.filter(([name]) => name in SETTINGS.v2 || name in SETTINGS.v3));
}

it.each([
  [undefined, '3.4.23', '3.0.2', 'v2'],
  [undefined, '3.5.16', '4.0.7', 'v2'],
  [undefined, '', '', 'v2'],
  ['v2', '3.5.16', '4.0.7', 'v2'],
  ['v3', '3.4.23', '3.0.3', 'v3'],
  ['v3', '3.6.0', '10.0.0', 'v3'],
] as const)('with ETCD_API=%s, etcd "%s" and Patroni "%s", configures %s', (api, etcd, patroni, expected) => {
  expect(configure(api, etcd, patroni)).toMatchObject({ status: 0, stderr: '' });
  expect(apiSettings()).toEqual(SETTINGS[expected]);
});

it('makes Patroni rewind through the guard with v3', () => {
  configure('v3');
  const env = parseEnv(readFileSync(join(root, 'etc/patroni_env.conf'), 'utf8'));
  const scripts = {
    pg_controldata: 'echo "Latest checkpoint\'s TimeLineID: 9"; echo "Min recovery ending loc\'s timeline: 10"',
    psql: 'echo $TIMELINE',
    pg_rewind: 'echo rewound "$@"',
  };
  for (const [name, script] of Object.entries(scripts))
    writeFileSync(join(root, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const rewindTo = (timeline: string) =>
    spawnSync(env.PATRONI_POSTGRESQL_BIN_PG_REWIND as string, ['-D', 'data', '--source-server', 'host=a port=1'], {
      env: { ...env, PATH: process.env.PATH, TIMELINE: timeline },
      encoding: 'utf8',
    });
  for (const timeline of ['10', '11'])
    expect(rewindTo(timeline)).toMatchObject({ status: 0, stdout: 'rewound -D data --source-server host=a port=1\n' });
  for (const timeline of ['9', ''])
    expect(rewindTo(timeline)).toMatchObject({
      status: 1,
      stdout: '',
      stderr: expect.stringContaining('Not rewinding'),
    });
});

it.each([
  ['3', '3.5.16', '4.0.7', 'must be v2 or v3'],
  [undefined, '3.6.0', '4.0.7', 'ETCD_API=v3'],
  ['v2', '3.10.1', '4.0.7', 'ETCD_API=v3'],
  ['v3', '3.4.23', '3.0.2', 'Patroni 3.0.3 or later'],
  ['v3', '3.6.0', '', 'Patroni 3.0.3 or later'],
])('rejects ETCD_API=%s with etcd "%s" and Patroni "%s", and writes nothing', (api, etcd, patroni, message) => {
  expect(configure(api, etcd, patroni)).toMatchObject({ status: 1, stderr: expect.stringContaining(message) });
  expect(existsSync(join(root, 'etc'))).toBe(false);
});

it.each([
  ['v2', 'v3'],
  ['v3', 'v2'],
] as const)('keeps a member on %s until its configuration is removed', (api, other) => {
  for (const given of [api, api, undefined]) expect(configure(given).status).toBe(0);
  expect(configure(other)).toMatchObject({ status: 1, stderr: expect.stringContaining('second primary') });
  expect(apiSettings()).toEqual(SETTINGS[api]);
  rmSync(join(root, 'etc/patroni_env.conf'));
  expect(configure(other).status).toBe(0);
  expect(apiSettings()).toEqual(SETTINGS[other]);
});
