import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { freeBasePort } from '../../../../../test/support/free-ports.ts';
import { lockFile } from '../../adapters/system/file-lock.ts';
import { linkRttMs } from '../../config/cluster-file.ts';
import { runCommand } from '../command-line.testing.ts';
import { clusterFileOf, directoryWith, listening, PLAIN } from '../fixtures.testing.ts';
import { NO_SECURITY, setUpSecurity } from './demo-security.ts';
import { nodesOf } from './nodes.ts';
import { lookUpRegionLocation, prepareDemo, requiredFreeAddresses, resetDemo } from './plan.ts';
import { hasPasswordFile } from './region-database.ts';
import type { DemoSettings } from './settings.ts';
import { welcomeLines } from './welcome.ts';

let dataDir: string;
beforeEach(() => {
  dataDir = directoryWith();
});

const places = ['us-east', 'eu-west'].map(lookUpRegionLocation);
const settings = (more?: Partial<DemoSettings>): DemoSettings => ({
  places,
  basePort: 7_001,
  nodesPerRegion: 1,
  dataDir,
  engine: 'leveldb',
  isSecure: false,
  ...more,
});
const read = (name: string) => readFileSync(join(dataDir, name), 'utf8');

/** Leaves the directory as a demo does that has run. */
function afterDemo(more?: Partial<DemoSettings>): void {
  prepareDemo(settings(more));
  const ending = more?.engine === 'postgres' ? '.postgres' : '';
  for (const name of [`us-east-1${ending}`, `eu-west-1${ending}`, 'tls'])
    mkdirSync(join(dataDir, name), { recursive: true });
}

describe('the directory of a demo', () => {
  it('gives the first ports to the first nodes of all regions, and spreads the stores over zones', () => {
    expect(prepareDemo(settings({ nodesPerRegion: 2 })).regions[1]?.nodes).toMatchObject([
      { name: 'eu-west-1', http: '127.0.0.1:7002', peer: '127.0.0.1:8002', zone: 'a' },
      { name: 'eu-west-2', http: '127.0.0.1:7004', peer: '127.0.0.1:8004', zone: 'b' },
    ]);
  });

  it('keeps its private secrets when a region is added, and needs a free port only for the new database', () => {
    const secrets = ['cluster.secret', 'admin.token', 'reader.token', 'postgres.password'];
    expect(hasPasswordFile(dataDir)).toBe(false);
    afterDemo({ engine: 'postgres', isSecure: true });
    const before = secrets.map(read);
    const grown = settings({
      engine: 'postgres',
      isSecure: true,
      places: [...places, lookUpRegionLocation('sa-east')],
    });
    expect(requiredFreeAddresses(nodesOf(prepareDemo(grown)), grown).slice(6)).toEqual(['127.0.0.1:9003']);
    expect([hasPasswordFile(dataDir), secrets.map(read)]).toEqual([true, before]);
    for (const name of secrets) expect(statSync(join(dataDir, name)).mode & 0o777).toBe(0o600);
  });

  it('gets no tokens and no password unless it needs them', () => {
    prepareDemo(settings());
    expect(readdirSync(dataDir).sort()).toEqual(['.gitignore', 'cluster.secret', 'cluster.yaml', 'demo.files']);
  });

  it("does not overwrite a user's file with the settings of its cache", () => {
    writeFileSync(join(dataDir, 'cache.conf'), 'mine');
    expect(() => prepareDemo(settings({ engine: 'postgres', hasCache: true }))).toThrow('does not belong to a demo');
  });

  it('takes other ports', () => {
    afterDemo();
    expect(nodesOf(prepareDemo(settings({ basePort: 7_101 })))[0]?.http).toBe('127.0.0.1:7101');
  });

  it('is not reset if its cluster file has got another name, despite the heading', () => {
    afterDemo();
    writeFileSync(join(dataDir, 'cluster.yaml'), read('cluster.yaml').replace('cluster: demo', 'cluster: shop'));
    expect(() => resetDemo(dataDir)).toThrow('does not belong to a demo');
  });

  it('takes any settings while it has no data', () => {
    prepareDemo(settings({ engine: 'postgres' }));
    expect(prepareDemo(settings({ places: places.slice(1) })).regions).toHaveLength(1);
  });

  it('loses all files of the demo in a reset, and no others', () => {
    afterDemo({ engine: 'postgres', isSecure: true });
    for (const name of ['notes.txt', 'us-east-1-copy', 'us-east-1.notes', 'tls/mine.pem'])
      writeFileSync(join(dataDir, name), 'mine');
    resetDemo(dataDir);
    resetDemo(dataDir);
    expect(readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).sort()).toEqual([
      '.gitignore',
      'notes.txt',
      'tls',
      'tls/mine.pem',
      'us-east-1-copy',
      'us-east-1.notes',
    ]);
  });

  it('keeps the ports of its nodes when a region is added before them', () => {
    afterDemo({ nodesPerRegion: 2 });
    const file = prepareDemo(settings({ nodesPerRegion: 2, places: [lookUpRegionLocation('sa-east'), ...places] }));
    expect(nodesOf(file).map(({ name, http, joined }) => `${name} ${http.slice(-4)} ${joined}`)).toEqual([
      'us-east-1 7001 1',
      'eu-west-1 7002 1',
      'us-east-2 7003 1',
      'eu-west-2 7004 1',
      'sa-east-1 7005 2',
      'sa-east-2 7006 2',
    ]);
  });

  it('keeps the sections, comments and round-trip times of its user', () => {
    afterDemo();
    const added = '# Mine.\nlimits:\n  perAddress: { perSecond: 5 }\nalerts:\n  webhook: http://127.0.0.1:1/hook\n';
    writeFileSync(join(dataDir, 'cluster.yaml'), read('cluster.yaml').replace(/(\|\S+:) \d+/, '$1 7') + added);
    for (const isSecure of [true, false]) {
      const file = prepareDemo(settings({ isSecure, places: [...places, lookUpRegionLocation('sa-east')] }));
      expect(read('cluster.yaml')).toContain(added);
      expect(read('cluster.yaml').match(/Written by/g)).toHaveLength(1);
      expect([linkRttMs(file, 'us-east', 'eu-west'), file.access !== undefined]).toEqual([7, isSecure]);
    }
  });

  it('accepts limits for roles at the first start with --secure, and rejects them without it', () => {
    afterDemo();
    const added = 'limits:\n  roles:\n    reader: { perSecond: 5 }\n';
    writeFileSync(join(dataDir, 'cluster.yaml'), read('cluster.yaml') + added);
    expect(() => prepareDemo(settings())).toThrow('add --secure');
    expect(prepareDemo(settings({ isSecure: true })).limits).toBeDefined();
  });

  it('keeps access settings of its user, which need --secure', () => {
    afterDemo({ isSecure: true });
    writeFileSync(join(dataDir, 'cluster.yaml'), `${read('cluster.yaml')}  anonymous: [ reader ]\n`);
    const before = read('cluster.yaml');
    expect(() => prepareDemo(settings())).toThrow('add --secure');
    prepareDemo(settings({ isSecure: true }));
    expect(read('cluster.yaml')).toBe(before);
  });
});

describe('meridian demo leaves the data alone', () => {
  /** The first port is taken, so no node starts even if the rejection is missing. */
  async function expectRejection(flags: string, why: string): Promise<void> {
    const [port, before] = [await freeBasePort(1), read('cluster.yaml')];
    await listening(createServer(), port);
    const { code, err } = await runCommand([
      'demo',
      '--data-dir',
      dataDir,
      '--base-port',
      String(port),
      ...flags.split(' '),
    ]);
    expect([code, err, read('cluster.yaml')]).toEqual([2, expect.stringContaining(why), before]);
    expect(readdirSync(dataDir)).toContainEqual(expect.stringMatching(/^us-east-1(.postgres)?$/));
  }

  beforeEach(() => afterDemo());

  it.each([
    ['--regions us-east --engine leveldb', 'holds data of eu-west too'],
    ['--engine postgres', 'holds data of the engine leveldb'],
    ['--nodes-per-region 6', 'holds data for --nodes-per-region 1'],
    ['--reset --nodes-per-region 7', 'from 1 to 6'],
    ['--zones 3', 'holds data for --nodes-per-region 1'],
    ['--reset --zones 4', "expected 2 or 3, found '4'"],
    ['--reset --zones a,b,c', 'expected 2 or 3'],
    ['--reset --zones 3 --nodes-per-region 3', 'cannot be used with'],
    ['--reset --zones 3 --engine postgres', 'use --nodes-per-region 3'],
    ['--reset --cache redis', 'only PostgreSQL has a cache'],
    ['--reset --engine lmdb', 'expected leveldb or postgres'],
    ['--reset --cache memcached', 'expected redis or off'],
    ['--reset --engine postgres --cache redis', 'apt install redis-server'],
    ['--reset --regions us-est', "did you mean 'us-east'"],
  ])('and rejects %s', (flags, why) => expectRejection(flags, why));

  it('and names the number of its zones', async () => {
    resetDemo(dataDir);
    afterDemo({ nodesPerRegion: 3 });
    await expectRejection('--zones 2', 'holds data for --zones 3 --regions us-east,eu-west;');
    await expectRejection('--nodes-per-region 2', 'holds data for --nodes-per-region 3 --regions us-east,eu-west;');
    await expectRejection('--zones 3', 'use --regions us-east,eu-west');
  });

  it('and names the option that started a single region', async () => {
    resetDemo(dataDir);
    afterDemo({ nodesPerRegion: 3, places: places.slice(0, 1) });
    await expectRejection('--nodes-per-region 1', 'holds data for --zones 3 --regions us-east;');
  });

  it('and takes the engine from the directory, if none is named', async () => {
    resetDemo(dataDir);
    afterDemo({ engine: 'postgres' });
    await expectRejection('--regions us-east', 'holds data of eu-west too');
  });

  it('of another cluster, despite --reset', async () => {
    writeFileSync(join(dataDir, 'cluster.yaml'), clusterFileOf('a.example:1'));
    await expectRejection('--reset', 'does not belong to a demo');
  });

  it('of a demo that runs, despite --reset', async () => {
    const lock = lockFile(join(dataDir, 'demo.lock'));
    onTestFinished(() => lock?.release());
    await expectRejection('--reset', 'Another demo uses');
  });
});

describe('a demo that is ready', () => {
  const NOTHING = { hasWan: false, hasConsole: false, redis: [] };

  it('suggests only what it offers, at its own ports', () => {
    const file = prepareDemo(settings());
    const all = { hasWan: true, hasConsole: true, redis: ['a:1', 'a:2'] };
    expect(
      welcomeLines(file, NO_SECURITY, all, { selfCommand: [], workingDirectory: dataDir }, PLAIN).join('\n'),
    ).toMatch(
      /:7001\/console\/.*:7002 +\d+ ms.*a:1 a:2.*:7002\/kv\/hello.*bin\/meridian wan cut us-east eu-west --endpoint \S+:7001/s,
    );
    const installed = { selfCommand: ['/node_modules/meridian/main.js'], workingDirectory: dataDir };
    expect(welcomeLines(file, NO_SECURITY, NOTHING, installed, PLAIN).join('\n')).not.toMatch(
      /console|wan|↔|Redis|Each region|bin\//,
    );
  });

  it('has TLS on all links and a token for each role, if it is secure', async () => {
    const file = prepareDemo(settings({ isSecure: true }));
    expect(file.tokenFiles.map(({ roles }) => roles)).toEqual([['admin'], ['reader']]);
    const protection = await setUpSecurity(dataDir, ['one']);
    expect(protection.serveFlagsOf('one').join(' ')).toMatch(
      /certificate-file .*one\.pem .*key-file .*one\.key .*ca-file .*ca\.pem --peer-tls require$/,
    );
    const text = welcomeLines(file, protection, NOTHING, { selfCommand: [], workingDirectory: dataDir }, PLAIN).join(
      '\n',
    );
    expect(text).toMatch(
      new RegExp(`administrator's token +${read('admin.token')}reader's token +${read('reader.token')}`),
    );
    expect(text).toContain(
      '=https://127.0.0.1:7001\nexport MERIDIAN_CA_FILE=tls/ca.pem MERIDIAN_TOKEN_FILE=admin.token',
    );
  });
});
