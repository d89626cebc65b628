import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { NO_TOKENS } from '../../node/simulated-node.testing.ts';
import { runCommand } from '../command-line.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const TEXT = /^mrd_[\w-]+\n$/;
const ROLE = {
  name: 'carts',
  grants: [
    { verbs: ['read', 'list'], namespace: 'shop-*', prefix: 'cart:7/' },
    { verbs: ['read'], namespace: 'prices' },
  ],
};

const node = ServedNode.forEachTest({ accessRules: NO_TOKENS });
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-access-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const meridian = (...args: readonly string[]) =>
  runCommand(args, { folder: directory, env: { MERIDIAN_ENDPOINT: node.endpoint } });
const lastRequest = () => {
  const { method = '', path = '', body = '' } = node.requests.at(-1) ?? {};
  return [method, path, body && (JSON.parse(body) as unknown)];
};

const setRole = () => meridian('role', 'set', 'carts', '--grant', 'read,list:shop-*:cart:7/', '--grant', 'read:prices');
/** Who the cluster takes the sender of this token for. */
const senderOf = (token: string) =>
  node.simulated.onCluster(
    async (cluster) => (await cluster.node('us-east-1').access.identify(`Bearer ${token}`)).name,
  );

describe('meridian token', () => {
  it('creates a token, of which only the text goes to stdout', async () => {
    await setRole();
    const roles = ['--role', 'writer', '--role', 'carts'];
    const created = await meridian('token', 'create', 'shop', ...roles, '--expires', '90d');
    const id = /\(id (\w+)\)/.exec(created.err)?.[1];
    expect(created).toEqual({
      code: 0,
      out: expect.stringMatching(TEXT),
      err: `Created the token shop (id ${id}), which expires at 2026-04-01 00:00 UTC. Save it now, because it cannot be shown again:\n`,
    });
    expect(await senderOf(created.out.trim())).toBe(`token shop (id ${id})`);
    expect(lastRequest()).toEqual([
      'POST',
      '/admin/tokens',
      { name: 'shop', roles: ['writer', 'carts'], ttl: 7_776_000 },
    ]);
    const shown = JSON.parse((await meridian('token', 'create', 'shop', ...roles, '--json')).out);
    const texts = { id: expect.any(String), token: expect.any(String) };
    expect(shown).toEqual({ ...texts, name: 'shop', roles: ['writer', 'carts'], expiresAt: null });
    expect(await senderOf(shown.token)).toBe(`token shop (id ${shown.id})`);
    expect(lastRequest()[2]).toMatchObject({ ttl: null });
  });

  it('saves a token in a new file for its owner only, and does not print it', async () => {
    const args = ['token', 'create', 'shop', '--role', 'writer', '--save', 'shop.token'];
    const { code, out, err } = await meridian(...args);
    expect([code, out]).toEqual([0, '']);
    expect(err).toContain(`It is in ${directory}/shop.token.`);
    const saved = readFileSync(join(directory, 'shop.token'), 'utf8');
    expect(saved).toMatch(TEXT);
    expect(await senderOf(saved.trim())).toMatch(/^token shop /);
    expect(statSync(join(directory, 'shop.token')).mode & 0o777).toBe(0o600);
    expect(await meridian(...args)).toMatchObject({ code: 2, err: expect.stringContaining('exists already') });
    expect(node.requests.length).toBe(1);
  });

  it('keeps a saved token out of its JSON too', async () => {
    const { out } = await node.run('token create shop --role reader --save shop.token --json', { folder: directory });
    expect(JSON.parse(out)).toEqual({ id: expect.any(String), name: 'shop', roles: ['reader'], expiresAt: null });
  });

  it('leaves no file if the token is rejected, and the existing ones as they are', async () => {
    writeFileSync(join(directory, 'other'), 'mine');
    node.intercept = () => ({ status: 403, body: { code: 'FORBIDDEN', detail: 'No.' } });
    const rejected = await meridian('token', 'create', 'shop', '--role', 'x', '--save', 'shop.token');
    expect(rejected).toEqual({ code: 1, out: '', err: 'meridian: No. (FORBIDDEN)\n' });
    expect(readdirSync(directory)).toEqual(['other']);
  });

  it('lists and revokes tokens', async () => {
    await setRole();
    const create = async (...args: readonly string[]) =>
      JSON.parse((await meridian('token', 'create', ...args, '--role', 'writer', '--role', 'carts', '--json')).out);
    const { token: _secret, ...shop } = await create('shop', '--expires', '90d');
    const admin = await create('admin');
    const { out } = await meridian('token', 'list');
    expect(out.split('\n').map((line) => line.split(/ {2,}/))).toEqual([
      ['ID', 'NAME', 'ROLES', 'EXPIRES'],
      [shop.id, 'shop', 'writer,carts', '2026-04-01 00:00 UTC'],
      [admin.id, 'admin', 'writer,carts', 'never'],
      [''],
    ]);
    const json = await meridian('token', 'list', '--json');
    expect(JSON.parse(json.out.split('\n')[0] ?? '')).toEqual(shop);
    expect(await meridian('token', 'revoke', shop.id)).toMatchObject({ code: 0, err: '' });
    expect((await meridian('token', 'list')).out).not.toContain('shop');
    expect((await meridian('token', 'revoke', 'a/b')).err).toContain('(TOKEN_NOT_FOUND)');
    expect(lastRequest()).toEqual(['DELETE', '/admin/tokens/a%2Fb', '']);
  });
});

describe('meridian role', () => {
  it('sets a role to the grants, whose prefix may contain colons', async () => {
    expect(await setRole()).toEqual({
      code: 0,
      out: 'Set the role carts: read,list:shop-*:cart:7/ read:prices\n',
      err: '',
    });
    expect(lastRequest()).toEqual(['PUT', '/admin/roles/carts', { grants: ROLE.grants }]);
  });

  it.each(['read', 'read:', ':shop', ''])('rejects the grant %j', async (grant) => {
    const { code, err } = await meridian('role', 'set', 'carts', '--grant', grant);
    expect([code, err]).toEqual([2, expect.stringContaining('Expected VERBS:NAMESPACE or VERBS:NAMESPACE:PREFIX.')]);
    expect(node.requests).toEqual([]);
  });

  it('lists and deletes roles', async () => {
    await setRole();
    const { out } = await meridian('role', 'list');
    expect(out.split('\n')).toEqual([
      'NAME     GRANTS',
      'admin    read,write,delete,list,monitor,admin:*',
      'writer   read,write,delete,list:*',
      'reader   read,list:*',
      'monitor  monitor:*',
      'carts    read,list:shop-*:cart:7/ read:prices',
      '',
    ]);
    const lines = (await meridian('role', 'list', '--json')).out.trim().split('\n');
    expect(lines.slice(4).map((line) => JSON.parse(line))).toEqual([ROLE]);
    expect(await meridian('role', 'delete', 'carts')).toMatchObject({ code: 0, out: 'Deleted the role carts.\n' });
    expect(lastRequest()).toEqual(['DELETE', '/admin/roles/carts', '']);
  });
});
