// @module-tag ci

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../..');
const depcruise = join(root, 'node_modules/.bin/depcruise');
const config = join(root, '.dependency-cruiser.cjs');

const NODE = 'packages/server/src/node';
/** The directories of each part, in the order in which they build on each other. */
const LAYERS = [
  ['core', 'packages/core/src', 'base cluster record consensus replication protocol'],
  [
    'node',
    NODE,
    'service runtime rate-limits links cluster store routing eventual strong namespaces access replication backup repair gc layout kv admin watch pubsub heartbeat dispatch wiring',
  ],
  ['record', 'packages/core/src/record', 'values causality entries legacy merge objects view codec edits write'],
  [
    'client',
    'packages/client/src',
    'runtime json api arguments http transport sending requests watch calls transaction reports',
  ],
  ['strong', `${NODE}/strong`, 'contention registers transactions'],
  ['restore', 'packages/server/src/restore', 'contract points merge losses read compare plan write manage'],
].map(([name, parent, directories]) => ({ name, parent, folders: directories!.split(' ') }));

/** One violation of each rule, and the file that makes it. */
const PLANTED: Readonly<Record<string, readonly [file: string, source: string]>> = {
  'core-imports-nothing': [
    'packages/core/src/impure.ts',
    `import { readFileSync } from 'node:fs';\nexport const impure = readFileSync;`,
  ],
  'ports-import-core': [
    'packages/server/src/ports/port.ts',
    `import type { Made } from '../node/made.ts';\nexport type Port = Made;`,
  ],
  'adapters-import-ports-and-core': [
    'packages/server/src/adapters/adapter.ts',
    `import { made } from '../node/made.ts';\nexport const adapter = made;`,
  ],
  'node-imports-ports-and-core': [
    'packages/server/src/node/reaches.ts',
    `import { setTimeout } from 'node:timers';\nexport const reaches = setTimeout;`,
  ],
  ...Object.fromEntries(
    LAYERS.flatMap(({ name, parent, folders: directories }) =>
      directories.map((directory, at) => [
        directories[at + 1] ? `${name}-${directory}-is-below` : `${name}-has-only-layers`,
        [
          `${parent}/${directory}/reaches-up.ts`,
          `import { above } from '../${directories[at + 1] ?? 'unlisted'}/above.ts';\nexport const reachesUp = above;`,
        ],
      ]),
    ),
  ),
  ...Object.fromEntries(
    ['strong', 'backup', 'repair', 'gc', 'layout', 'watch', 'heartbeat'].map((directory) => [
      `node-${directory}-has-one-entry`,
      [
        `${NODE}/wiring/into-${directory}.ts`,
        `import { above } from '../${directory}/above.ts';\nexport const inner = above;`,
      ],
    ]),
  ),
  'node-consensus-knows-no-eventual': [
    'packages/server/src/node/strong/registers/round.ts',
    `import { reads } from '../../eventual/record-reads.ts';\nexport const round = reads;`,
  ],
  'admission-imports-core': [
    'packages/server/src/admission/shared.ts',
    `import { limit } from '../http/limits.ts';\nexport const shared = limit;`,
  ],
  'http-imports-service': [
    'packages/server/src/http/front.ts',
    `import { made } from '../node/made.ts';\nexport const front = made;`,
  ],
  'http-json-imports-nothing': [
    'packages/server/src/http/json/limited.ts',
    `import { limit } from '../limits.ts';\nexport const limited = limit;`,
  ],
  'http-connection-knows-no-request': [
    'packages/server/src/http/connection/parses.ts',
    `import { key } from '../request/key.ts';\nexport const parses = key;`,
  ],
  'http-request-writes-no-response': [
    'packages/server/src/http/request/answers.ts',
    `import { send } from '../response/send.ts';\nexport const answers = send;`,
  ],
  'http-routes-are-on-top': [
    'packages/server/src/http/response/routed.ts',
    `import { route } from '../routes/kv/route.ts';\nexport const routed = route;`,
  ],
  'redis-imports-service': [
    'packages/server/src/redis/front-end.ts',
    `import { made } from '../node/made.ts';\nexport const door = made;`,
  ],
  'config-imports-core': [
    'packages/server/src/config/config.ts',
    `import { made } from '../node/made.ts';\nexport const config = made;`,
  ],
  'observability-imports-node': [
    'packages/server/src/observability/watch.ts',
    `import { cli } from '../cli/cli.ts';\nexport const watch = cli;`,
  ],
  'console-imports-client': [
    'packages/console/src/reads-settings.ts',
    `import { settings } from '../../server/src/config/settings.ts';\nexport const readsSettings = settings;`,
  ],
  'cli-imports-client': [
    'packages/server/src/cli/short-cut.ts',
    `import { made } from '../node/made.ts';\nexport const shortCut = made;`,
  ],
  'bulk-imports-client-errors': [
    'packages/server/src/bulk/prints.ts',
    `import { cli } from '../cli/cli.ts';\nexport const prints = cli;`,
  ],
  'restore-reads-backups': [
    'packages/server/src/restore/asks.ts',
    `import { made } from '../node/made.ts';\nexport const asks = made;`,
  ],
  'client-imports-base': [
    'packages/client/src/deep.ts',
    `import { record } from '../../core/src/record/entries/record.ts';\nexport const deep = record;`,
  ],
  'client-has-no-type-cycles': [
    'packages/client/src/api/ring-a.ts',
    `import type { B } from './ring-b.ts';\nexport type A = B[];`,
  ],
  'no-cycles': ['packages/server/src/node/ring-a.ts', `import { b } from './ring-b.ts';\nexport const a = () => b;`],
  'adapters-are-chosen-in-serve': [
    'packages/server/src/http/chooses.ts',
    `import { adapter } from '../adapters/adapter.ts';\nexport const chooses = adapter;`,
  ],
  'one-module-calls-leveldb': [
    'packages/server/src/adapters/leveldb/opens.ts',
    `import { ClassicLevel } from 'classic-level';\nexport const opens = ClassicLevel;`,
  ],
  'only-main-imports-serve': [
    'packages/server/src/cli/starts.ts',
    `import { start } from '../serve/start.ts';\nexport const starts = start;`,
  ],
  'everything-resolves': [
    'packages/server/src/node/lost.ts',
    `import { nowhere } from './nowhere.ts';\nexport const lost = nowhere;`,
  ],
};

const BYSTANDERS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    LAYERS.flatMap(({ parent, folders: directories }) =>
      [...directories, 'unlisted'].map((directory) => [
        `${parent}/${directory}/above.ts`,
        `export const above = 'above';`,
      ]),
    ),
  ),
  'packages/server/src/node/made.ts': `export type Made = string;\nexport const made = 'made';`,
  'packages/server/src/node/eventual/record-reads.ts': `export const reads = 'reads';`,
  'packages/server/src/http/limits.ts': `export const limit = 1;`,
  'packages/server/src/http/request/key.ts': `export const key = 'key';`,
  'packages/server/src/http/response/send.ts': `export const send = 'send';`,
  'packages/server/src/http/routes/kv/route.ts': `export const route = 'route';`,
  'packages/server/src/cli/cli.ts': `export const cli = 'cli';`,
  'packages/server/src/serve/start.ts': `export const start = 'start';`,
  'packages/core/src/record/entries/record.ts': `export const record = 'record';`,
  'packages/client/src/api/ring-b.ts': `import type { A } from './ring-a.ts';\nexport type B = { a: A };`,
  'packages/server/src/node/ring-b.ts': `import { a } from './ring-a.ts';\nexport const b = () => a;`,
};

interface Cruise {
  readonly summary: {
    readonly violations: readonly { readonly rule: { readonly name: string }; readonly from: string }[];
  };
}

function cruise(directory: string, ...paths: readonly string[]): Cruise {
  const { stdout, stderr } = spawnSync(
    process.execPath,
    [depcruise, '--config', config, '--output-type', 'json', ...paths],
    { cwd: directory, encoding: 'utf8', maxBuffer: 64 * 1024 * 1024 },
  );
  if (!stdout.startsWith('{')) throw new Error(stderr.slice(0, 1000));
  return JSON.parse(stdout) as Cruise;
}

// `make lint` runs the checker on the repository itself.
describe('the import checker', () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-imports-'));
  let found: Cruise;

  beforeAll(() => {
    for (const [file, source] of [...Object.values(PLANTED), ...Object.entries(BYSTANDERS)]) {
      mkdirSync(dirname(join(directory, file)), { recursive: true });
      writeFileSync(join(directory, file), source);
    }
    execFileSync('ln', ['-s', join(root, 'node_modules'), join(directory, 'node_modules')]);
    writeFileSync(join(directory, 'package.json'), '{"type":"module"}');
    found = cruise(directory, 'packages');
  });

  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  for (const [rule, [file]] of Object.entries(PLANTED)) {
    it(`sees the planted violation of ${rule}`, () => {
      expect(found.summary.violations.filter(({ rule: { name } }) => name === rule).map(({ from }) => from)).toContain(
        file,
      );
    });
  }

  it('has a planted violation for every rule', () => {
    const { forbidden } = createRequire(import.meta.url)(config) as { forbidden: readonly { readonly name: string }[] };
    expect(Object.keys(PLANTED).sort()).toEqual(forbidden.map(({ name }) => name).sort());
  });
});
