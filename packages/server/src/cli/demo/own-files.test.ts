import { appendFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { directoryWith } from '../fixtures.testing.ts';
import { chooseDataDir } from './data-dir.ts';
import { lookUpRegionLocation, prepareDemo, resetDemo } from './plan.ts';
import type { DemoSettings, Engine } from './settings.ts';

let dataDir: string;
beforeEach(() => {
  dataDir = directoryWith();
});

const start = (more?: Partial<DemoSettings>) =>
  prepareDemo({
    places: [lookUpRegionLocation('us-east')],
    basePort: 7_001,
    nodesPerRegion: 1,
    dataDir,
    engine: 'leveldb',
    isSecure: false,
    ...more,
  });
const read = (name: string) => readFileSync(join(dataDir, name), 'utf8');
const entries = () => readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).sort();
function write(name: string, text = 'mine'): void {
  mkdirSync(dirname(join(dataDir, name)), { recursive: true });
  writeFileSync(join(dataDir, name), text);
}

describe("a user's files in the directory of a demo", () => {
  it.each(['cluster.yaml', 'demo.files', 'us-east-1.log', 'us-east-1.postgres/a', 'tls/ca.pem', 'cache.conf'])(
    'stop the demo before it writes anything, if it needs the name: %s',
    (name) => {
      write(name);
      const before = entries();
      expect(() => {
        resetDemo(dataDir);
        start({ engine: 'postgres', hasCache: true, isSecure: true });
      }).toThrow('does not belong to a demo');
      expect([entries(), read(name)]).toEqual([before, 'mine']);
    },
  );

  it('include a cluster that its user has named demo', async () => {
    expect((await runCommand(['init', 'demo'], { folder: dataDir })).code).toBe(0);
    dataDir = join(dataDir, 'demo');
    const before = entries();
    expect(() => resetDemo(dataDir)).toThrow('does not belong to a demo');
    expect(() => start()).toThrow('does not belong to a demo');
    expect(entries()).toEqual(before);
  });

  it('include secrets, which the demo reads, but neither deletes nor hides from git', () => {
    for (const name of ['cluster.secret', 'admin.token']) write(name);
    write('.gitignore', 'dist\n');
    start({ isSecure: true });
    expect(read('.gitignore')).toMatch(/^dist\n.*\/reader\.token/s);
    expect(read('.gitignore')).not.toMatch(/cluster\.secret|admin\.token|gitignore/);
    resetDemo(dataDir);
    expect(entries()).toEqual(['.gitignore', 'admin.token', 'cluster.secret']);
  });

  it.each(['tls/ca.pem', 'admin.token', 'postgres.password', 'cache.conf'])(
    'may be added as %s, if the demo needs no such file',
    (name) => {
      start();
      write(name);
      start();
      resetDemo(dataDir);
      expect(read(name)).toBe('mine');
    },
  );

  it('include a provided secret, even if the demo has run with it', () => {
    write('cluster.secret');
    start();
    start();
    resetDemo(dataDir);
    expect(read('cluster.secret')).toBe('mine');
  });

  it('include an empty tls directory, and a numbered name that is only as long as one of the demo', () => {
    mkdirSync(join(dataDir, 'tls'));
    write('notes-of-the-week-2');
    start();
    expect(read('.gitignore')).toContain('/.gitignore\n');
    resetDemo(dataDir);
    expect(entries()).toEqual(['.gitignore', 'notes-of-the-week-2', 'tls']);
  });

  it("survive a reset if they were added later, with names like the demo's", () => {
    start();
    for (const name of ['us-east-1-damaged-notes.txt', 'us-east-1.postgres/dump.sql', 'us-east-1-damaged-2/a'])
      write(name);
    resetDemo(dataDir);
    expect(entries().filter((name) => !name.includes('/'))).toEqual([
      '.gitignore',
      'us-east-1-damaged-notes.txt',
      'us-east-1.postgres',
    ]);
  });

  it('are safe from an edited list, and an invalid cluster file does not prevent a reset', () => {
    write('outside');
    dataDir = join(dataDir, 'demo');
    write('notes');
    start();
    appendFileSync(join(dataDir, 'demo.files'), '../outside\n*\n.\n');
    appendFileSync(join(dataDir, 'cluster.yaml'), 'limits: [\n');
    resetDemo(dataDir);
    expect([entries(), read('../outside')]).toEqual([['.gitignore', 'notes'], 'mine']);
  });
});

describe('the directory of a demo of release 0.9.0', () => {
  beforeEach(() => {
    start({ isSecure: true });
    const heading =
      '# Written by `meridian demo` at each start. Round-trip times are in milliseconds, from measurements.';
    write('cluster.yaml', read('cluster.yaml').replace(/.*/, heading));
    for (const name of ['demo.files', '.gitignore']) rmSync(join(dataDir, name));
    for (const name of [
      'us-east-1/data',
      'us-east-1.log',
      'tls/ca.pem',
      'tls/us-east-1.pem',
      'tls/us-east-1.key',
      'notes',
    ])
      write(name);
  });

  it('starts with its secret, and is then known to a reset', () => {
    const secret = read('cluster.secret');
    start();
    start({ isSecure: true });
    expect(read('cluster.secret')).toBe(secret);
    resetDemo(dataDir);
    expect(entries()).toEqual(['.gitignore', 'notes']);
  });

  it('keeps a password and tokens in a reset, if the demo had neither PostgreSQL nor TLS', () => {
    rmSync(join(dataDir, 'tls'), { recursive: true });
    write('postgres.password');
    resetDemo(dataDir);
    expect(entries()).toEqual(['admin.token', 'notes', 'postgres.password', 'reader.token']);
  });

  it('is not reset while its cluster file is invalid, since nothing else names its files', () => {
    appendFileSync(join(dataDir, 'cluster.yaml'), 'limits: [\n');
    expect(() => resetDemo(dataDir)).toThrow('cluster.yaml');
    expect(read('us-east-1/data')).toBe('mine');
  });

  it('can be reset at once', () => {
    resetDemo(dataDir);
    expect(entries()).toEqual(['notes']);
  });
});

describe('the directory and engine of a start', () => {
  it('are not those of earlier data with --reset', () => {
    start({ engine: 'postgres' });
    write('us-east-1.log');
    expect(chooseDataDir(undefined, { dataDir, reset: true }, { workingDirectory: dataDir, env: {} }).engine).toBe(
      'leveldb',
    );
  });

  it.each([
    [{ dataDir: '.meridian/demo' }, {}, '.meridian/demo'],
    [{}, { MERIDIAN_DATA_DIR: 'mine' }, 'mine'],
  ])('follow the flags %j and the variables %j for any engine', (flags, env, directory) => {
    const chosen = chooseDataDir('postgres', flags, { workingDirectory: dataDir, env });
    expect(chosen).toEqual({ dataDir: join(dataDir, directory), engine: 'postgres', isGiven: true });
  });

  it.each<[held: Engine | undefined, wanted: Engine | undefined, directory: string, engine: Engine]>([
    [undefined, undefined, 'demo', 'leveldb'],
    [undefined, 'postgres', 'postgres', 'postgres'],
    ['leveldb', 'postgres', 'postgres', 'postgres'],
    ['postgres', 'postgres', 'demo', 'postgres'],
    ['postgres', undefined, 'demo', 'postgres'],
    ['postgres', 'leveldb', 'leveldb', 'leveldb'],
  ])('with data of %s and --engine %s are %s and %s', (held, wanted, directory, engine) => {
    const workingDirectory = dataDir;
    dataDir = join(workingDirectory, '.meridian/demo');
    mkdirSync(dataDir, { recursive: true });
    if (held) {
      start({ engine: held });
      write('us-east-1.log');
    }
    const chosen = chooseDataDir(wanted, {}, { workingDirectory, env: {} });
    expect(chosen).toMatchObject({ dataDir: join(workingDirectory, '.meridian', directory), engine });
    expect(chooseDataDir(wanted, { dataDir }, { workingDirectory, env: {} })).toMatchObject({ dataDir, engine });
  });
});

it.each([
  [['--reset'], false],
  [[], true],
])("meridian demo %j keeps the last demo's data: %s", async (flags, isKept) => {
  start();
  write('us-east-1/CURRENT');
  // `fetch` blocks this port, which ends the demo before it starts a node.
  const args = ['--regions', 'us-east', '--data-dir', dataDir, '--base-port', '6000', ...flags];
  expect((await runCommand(['demo', ...args], { folder: dataDir })).err).toContain('port 6000');
  expect(entries().includes('us-east-1/CURRENT')).toBe(isKept);
});
