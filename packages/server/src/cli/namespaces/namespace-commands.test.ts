// @module-tag ci

import { describe, expect, it } from 'vitest';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const SHOP = {
  name: 'shop',
  mode: 'eventual',
  conflict: 'lww',
  placement: { 'us-east': 1, 'eu-central': 2 },
  partitionBy: 'tag',
  defaultTtl: 86_400,
  ledger: { keepSeconds: 604_800 },
  quotaBytes: 20 * 1024 ** 3,
};
/** The simulated cluster starts on 1 January 2026, and keeps a dropped namespace for a day. */
const DROPPED = {
  name: 'shop',
  id: 'shop.1',
  droppedAt: expect.stringMatching(/^2026-01-01T00:00:/),
  restorableUntil: expect.stringMatching(/^2026-01-02T00:00:/),
};

const node = ServedNode.forEachTest({ regions: { 'us-east': 1, 'eu-central': 2 } });

const createShop = () =>
  node.putNamespace('shop', {
    conflict: 'lww',
    placement: SHOP.placement,
    defaultTtlSeconds: SHOP.defaultTtl,
    ledgerKeepSeconds: SHOP.ledger.keepSeconds,
    quotaBytes: SHOP.quotaBytes,
  });
const meridian = (...args: readonly string[]) =>
  runCommand(['namespace', ...args], { env: { MERIDIAN_ENDPOINT: node.endpoint } });
const lastRequest = () => {
  const {
    method = '',
    path = '',
    body = '',
  } = node.requests.findLast((request) => request.path !== '/admin/layout') ?? {};
  return [method, path, body && (JSON.parse(body) as unknown)];
};

describe('meridian namespace', () => {
  it('creates a namespace with the settings given', async () => {
    expect(await meridian('create', 'shop')).toEqual({
      code: 0,
      out: 'Created shop.\n',
      err: 'shop: it survives the loss of any one store, zone or region.\n',
    });
    expect(lastRequest()).toEqual(['PUT', '/namespaces/shop', {}]);
    await node.reset();
    const settings = ['--conflict', 'lww', '--placement', 'us-east=1,eu-central=2', '--default-ttl', '86400'];
    const created = await meridian(
      'create',
      'shop',
      ...settings,
      '--partition-by',
      'tag',
      '--ledger-keep',
      '604800',
      '--quota',
      '20GiB',
      '--json',
    );
    expect([created.code, JSON.parse(created.out)]).toEqual([0, SHOP]);
    const { name: _, mode: __, ...sent } = SHOP;
    expect(lastRequest()).toEqual(['PUT', '/namespaces/shop', sent]);
  });

  it('changes an existing namespace only with --update', async () => {
    await createShop();
    const rejected = await meridian('create', 'shop', '--default-ttl', 'null', '--json');
    expect([rejected.code, JSON.parse(rejected.err).code]).toEqual([4, 'NAMESPACE_CONFLICT']);
    const writes = node.requests.filter(({ method }) => method !== 'GET');
    expect(writes).toMatchObject([{ method: 'PUT', headers: { 'if-none-match': '*' } }]);
    // Someone who got no response to the first command sends it again.
    const repeated = await meridian('create', 'shop', '--mode', SHOP.mode);
    expect([repeated.code, repeated.err]).toEqual([
      4,
      'meridian: The namespace "shop" exists already, with these settings.\n',
    ]);
    const changed = await meridian('create', 'shop', '--default-ttl', 'null', '--update');
    expect([changed.code, changed.out]).toEqual([0, 'Changed shop.\n']);
    expect(lastRequest()).toEqual(['PUT', '/namespaces/shop', { defaultTtl: null }]);
    await meridian('create', 'shop', '--quota', 'null', '--update');
    expect(lastRequest()).toEqual(['PUT', '/namespaces/shop', { quotaBytes: null }]);
  });

  it('says that data moves if the placement changes', async () => {
    await createShop();
    const { out, err } = await meridian('create', 'shop', '--placement', 'eu-central=1', '--update');
    expect(err).toBe('shop: losing the store eu-central-1 or eu-central-2 loses data.\n');
    expect(out).toBe('Changed shop. Its data moves while requests are served: see "meridian status".\n');
  });

  it('accepts TTLs such as 1d and 12h', async () => {
    expect((await meridian('create', 'shop', '--default-ttl', '1d', '--ledger-keep', '12h')).code).toBe(0);
    expect(lastRequest()).toEqual(['PUT', '/namespaces/shop', { defaultTtl: 86_400, ledger: { keepSeconds: 43_200 } }]);
  });

  it.each([
    [['create']],
    [['create', 'shop', '--mode', 'loose']],
    [['create', 'shop', '--placement', 'us-east']],
    [['create', 'shop', '--default-ttl', '0']],
    [['create', 'shop', '--ledger-keep', 'null']],
    [['create', 'shop', '--quota', '20GB']],
    [['drop']],
  ])('rejects wrong usage: %j', async (args) => {
    expect((await meridian(...args)).code).toBe(2);
    expect(node.requests).toEqual([]);
  });

  it('lists and shows namespaces', async () => {
    await createShop();
    expect((await meridian('list')).out.split('\n')).toEqual([
      'NAME     MODE      CONFLICT  PLACEMENT               DEFAULT TTL   QUOTA',
      'default  eventual  siblings  all                            none    none',
      'shop     eventual  lww       us-east=1,eu-central=2          1 d  20 GiB',
      '',
    ]);
    const lines = (await meridian('list', '--json')).out.trim().split('\n');
    expect(lines.map((line) => JSON.parse(line))).toEqual([expect.objectContaining({ name: 'default' }), SHOP]);
    expect((await meridian('show', 'shop')).out).toContain('placement   us-east=1,eu-central=2\n');
    expect(JSON.parse((await meridian('show', 'shop', '--json')).out)).toEqual(SHOP);
    expect((await meridian('show', 'none')).code).toBe(3);
  });

  it('drops a namespace, and prints how to restore it and until when', async () => {
    await createShop();
    expect((await meridian('drop', 'shop')).out).toBe(
      'Dropped shop. Until 2026-01-02 00:00 UTC it can be restored with: meridian namespace restore shop\n',
    );
    expect((await meridian('drop', 'shop', '--endpoint', node.endpoint)).out).toContain(
      `meridian namespace restore shop --endpoint ${node.endpoint}\n`,
    );
    expect(JSON.parse((await meridian('drop', 'shop', '--json')).out)).toEqual({
      name: 'shop',
      restorableUntil: DROPPED.restorableUntil,
    });
    expect((await meridian('drop', 'shop', '--purge')).out).toContain('cannot be restored');
    expect(lastRequest()).toEqual(['DELETE', '/namespaces/shop?confirm=shop&purge=true', '']);
  });

  it('purges a dropped namespace by its id, and keeps the live one of that name', async () => {
    await createShop();
    await meridian('drop', 'shop');
    await createShop();
    expect(await meridian('drop', 'shop', '--purge')).toMatchObject({
      code: 4,
      err: expect.stringContaining('shop.2 (live), shop.1 (dropped): meridian namespace drop shop --purge --id ID'),
    });
    expect((await meridian('drop', 'shop', '--id', 'shop.1')).code).toBe(2);
    expect((await meridian('drop', 'shop', '--purge', '--id', 'shop.1')).out).toContain('Dropped shop.1.');
    expect((await meridian('list', '--dropped')).out).toContain('no dropped namespaces');
    expect((await meridian('show', 'shop')).code).toBe(0);
  });

  it('asks a person before it removes data for good, and does not hold up scripts', async () => {
    const env = { MERIDIAN_ENDPOINT: node.endpoint };
    const purge = ['namespace', 'drop', 'shop', '--purge'];
    const rejected = await runCommand(purge, { env, stdin: '\n', isInteractive: true });
    expect(rejected).toMatchObject({
      code: 1,
      err: expect.stringContaining(
        'remove the namespace shop with all its keys, and any Redis databases that it owns? This cannot be undone',
      ),
    });
    const asJson = await runCommand([...purge, '--json'], { env, stdin: 'n\n', isInteractive: true });
    expect(
      asJson.err
        .trim()
        .split('\n')
        .map((line) => Object.keys(JSON.parse(line) as object)),
    ).toEqual([['question'], ['error', 'exitCode']]);
    expect(node.requests).toEqual([]);
    for (const [args, stdin, isInteractive] of [
      [purge, 'y\n', true],
      [[...purge, '--yes'], '', true],
      [purge, '', false],
      [['namespace', 'drop', 'shop'], '', true],
    ] as const) {
      await createShop();
      expect((await runCommand(args, { env, stdin, isInteractive })).code).toBe(0);
    }
    expect(node.requests).toHaveLength(4);
  });

  it('lists dropped namespaces, and restores one', async () => {
    await createShop();
    await meridian('drop', 'shop');
    expect((await meridian('list', '--dropped')).out.split('\n')).toEqual([
      'NAME  ID      DROPPED               RESTORABLE UNTIL',
      'shop  shop.1  2026-01-01 00:00 UTC  2026-01-02 00:00 UTC',
      '',
    ]);
    expect(JSON.parse((await meridian('list', '--dropped', '--json')).out)).toEqual(DROPPED);
    expect((await meridian('restore', 'shop')).out).toBe('Restored shop.\n');
    expect(lastRequest()).toEqual(['POST', '/namespaces/shop/restore', {}]);
    await meridian('drop', 'shop');
    expect((await meridian('restore', 'shop', '--id', 'shop.1')).code).toBe(0);
    expect(lastRequest()).toEqual(['POST', '/namespaces/shop/restore', { id: 'shop.1' }]);
  });
});

it('a namespace keeps each of the three states of `atomicOnly` when another setting changes', async () => {
  const run = async (...args: string[]) => (await runCommand(args, { env: { MERIDIAN_ENDPOINT: node.endpoint } })).out;
  const shownAfter = async (...flags: string[]) => {
    for (const flag of [...flags, '--quota=null']) await run('namespace', 'create', 'shop', '--update', flag);
    return /atomic only +(\w+)/.exec(await run('namespace', 'show', 'shop'))?.[1];
  };
  await createShop();
  expect(await shownAfter()).toBeUndefined();
  expect(await shownAfter('--atomic-only')).toBe('yes');
  expect(await shownAfter('--no-atomic-only')).toBe('no');
});

it('a namespace gets the mode, the local reads and the time for deleted keys that flags name', async () => {
  await node.run(
    'namespace create shop --mode strong --local-reads us-east,eu-central --keep-deleted 0 --placement all',
  );
  expect(lastRequest()[2]).toEqual({
    mode: 'strong',
    localReads: ['us-east', 'eu-central'],
    keepDeletedSeconds: 0,
    placement: 'all',
  });
  expect((await meridian('show', 'shop')).out).toMatch(/^local reads .*eu-central/m);
});

it('a dropped namespace takes the place of a live one only with --replace', async () => {
  await createShop();
  await meridian('drop', 'shop');
  await node.putNamespace('shop');
  expect((await meridian('restore', 'shop')).code).toBe(4);
  expect(JSON.parse((await meridian('restore', 'shop', '--replace', '--json')).out)).toEqual(SHOP);
});

it('a namespace is atomic only if a flag says so, and shows it', async () => {
  await node.run('namespace create locks --atomic-only');
  expect((await node.run('namespace show locks')).out).toContain('atomic only yes');
  expect((await node.run('namespace list --dropped --json')).out).toBe('');
});

it('lists the owner of each Redis database, in a column that only such a list has', async () => {
  await createShop();
  expect((await node.run('namespace list')).out).not.toContain('DATABASE OF');
  await node.run('namespace create shop-1 --database-of shop');
  const { out } = await node.run('namespace list');
  for (const line of [/ DATABASE OF$/m, /^shop .* –$/m, /^shop-1 .* shop$/m]) expect(out).toMatch(line);
});
