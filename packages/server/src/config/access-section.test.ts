import { layoutFingerprint } from '@meridian/core/cluster/placement/layout';
import { describe, expect, it } from 'vitest';
import { parseClusterFile } from './cluster-file.ts';
import { layoutFromClusterFile } from './cluster-layout.ts';

const OPEN = `
cluster: shop
secretFile: ./cluster.secret
regions:
  - name: us-east
    latitude: 38.9
    longitude: -77.4
    nodes:
      - { name: us-1, http: 127.0.0.1:8001, peer: 127.0.0.1:9001, store: ./data/us-1 }
`;
const SHA256 = 'ab'.repeat(32);
const CLOSED = `${OPEN}
access:
  mode: log
  tokens:
    - { name: first, sha256: ${SHA256}, roles: [admin, shop] }
    - { name: second, sha256: ${'cd'.repeat(32)}, roles: [] }
  roles:
    shop:
      - { verbs: [read, list], namespace: shop-*, prefix: cart/ }
      - { verbs: [write], namespace: "*" }
  anonymous: [reader]
  certificates:
    - { subject: CN=cart, roles: [shop] }
    - { subject: "URI:spiffe://shop/stock", roles: [reader] }
  issuers:
    - issuer: https://login.example/shop
      audience: meridian
      jwksUrl: https://login.example/shop/keys
      rolesClaim: groups
      roles: { Shop admins: [admin, shop] }
    - { issuer: https://other.example, audience: shop, jwksFile: ./other.jwks, algorithms: [EdDSA], clockToleranceSeconds: 5, roles: {} }
`;

const parse = (text: string) => parseClusterFile('/etc/shop/cluster.yaml', text);

describe('the section "access" of a cluster file', () => {
  it('has tokens, roles and what requests without credentials may do', () => {
    expect(parse(CLOSED).access).toEqual({
      mode: 'log',
      tokens: [
        { name: 'first', sha256: SHA256, roles: ['admin', 'shop'] },
        { name: 'second', sha256: 'cd'.repeat(32), roles: [] },
      ],
      roles: new Map([
        [
          'shop',
          [
            { verbs: ['read', 'list'], namespace: 'shop-*', prefix: 'cart/' },
            { verbs: ['write'], namespace: '*', prefix: '' },
          ],
        ],
      ]),
      anonymous: ['reader'],
      certificates: [
        { subject: 'CN=cart', roles: ['shop'] },
        { subject: 'URI:spiffe://shop/stock', roles: ['reader'] },
      ],
      issuers: [
        {
          issuer: 'https://login.example/shop',
          audience: 'meridian',
          keys: { url: 'https://login.example/shop/keys' },
          algorithms: ['RS256', 'ES256'],
          rolesClaim: 'groups',
          roles: new Map([['Shop admins', ['admin', 'shop']]]),
          clockToleranceSeconds: 30,
        },
        {
          issuer: 'https://other.example',
          audience: 'shop',
          keys: { path: '/etc/shop/other.jwks' },
          algorithms: ['EdDSA'],
          rolesClaim: 'roles',
          roles: new Map(),
          clockToleranceSeconds: 5,
        },
      ],
    });
  });

  it('closes the cluster if it is there, even if it is empty', () => {
    expect(parse(OPEN).access).toBeUndefined();
    expect(parse(`${OPEN}access: {}\n`).access).toEqual({
      mode: 'enforce',
      tokens: [],
      roles: new Map(),
      anonymous: [],
    });
  });

  it('can name files that have the tokens', () => {
    const { access, tokenFiles } = parse(
      `${OPEN}access:\n  tokens: [{ name: a, tokenFile: ./a.token, roles: [admin] }]`,
    );
    expect(access?.tokens).toEqual([]);
    expect(tokenFiles).toEqual([{ name: 'a', path: '/etc/shop/a.token', roles: ['admin'] }]);
  });

  it('is no part of the layout, so it can change with a restart of one node after the other', () => {
    expect(layoutFromClusterFile(parse(CLOSED))).toEqual(layoutFromClusterFile(parse(OPEN)));
    expect(layoutFingerprint(layoutFromClusterFile(parse(CLOSED)))).toBe(
      layoutFingerprint(layoutFromClusterFile(parse(OPEN))),
    );
  });

  it.each([
    ['a mode that there is not', 'mode: log', 'mode: off', "access.mode: expected enforce, log, found 'off'"],
    ['nothing', CLOSED.slice(OPEN.length), 'access:\n', 'access: expected a mapping, found nothing'],
    ['a typing error', 'anonymous:', 'anonymus:', "access.anonymus: unknown field, did you mean 'anonymous'?"],
    ['a typing error in a token', 'sha256: ab', 'sha25: ab', "tokens[0].sha25: unknown field, did you mean 'sha256'?"],
    ['a typing error in a grant', 'prefix:', 'prefixes:', "did you mean 'prefix'?"],
    [
      'a verb that there is not',
      '[read, list]',
      '[read, lists]',
      'access.roles.shop[0].verbs[1]: expected read, write',
    ],
    ['a token in place of its hash', SHA256, 'mrd_x', 'access.tokens[0].sha256: expected 64 hex digits'],
    ['a token without its hash', `sha256: ${SHA256}, `, '', 'access.tokens[0]: expected either sha256 or tokenFile'],
    ['a star within a name', 'shop-*', 's*p', "access.roles.shop[0].namespace: 's*p' is not the name of a namespace"],
    [
      'an unknown role of a token',
      '[admin, shop]',
      '[admin, shp]',
      "tokens[0].roles[1]: there is no role 'shp', did you mean 'shop'?",
    ],
    [
      'an unknown role of anonymous',
      '[reader]',
      '[raeder]',
      "anonymous[0]: there is no role 'raeder', did you mean 'reader'?",
    ],
    ['a built-in role', '    shop:', '    writer:', 'access.roles.writer: this is a built-in role'],
    ['a role with a strange name', '    shop:', '    My Role:', "access.roles: 'My Role' is not a name"],
    ['a token twice', 'cd'.repeat(32), SHA256, "access.tokens[1].sha256: this is the same token as 'first'"],
    [
      'an algorithm without a public key',
      '[EdDSA]',
      '[HS256]',
      'access.issuers[1].algorithms[0]: expected RS256, RS384',
    ],
    ['an unknown role of a certificate', 'roles: [shop]', 'roles: [shp]', 'certificates[0].roles[0]: there is no role'],
    ['a token with a hash and a file', 'name: first', 'name: first, tokenFile: a', 'either sha256 or tokenFile'],
    ['two sources of keys', 'jwksFile:', 'jwksUrl: https://a.example, jwksFile:', 'either jwksUrl or jwksFile'],
    ['a password for the key server', 'jwksUrl: https://', 'jwksUrl: https://:a@', 'without a password'],
    ['a key server without TLS', 'jwksUrl: https', 'jwksUrl: http', 'http:// is allowed only on localhost'],
    ['a key server of another protocol', 'jwksUrl: https', 'jwksUrl: ftp', 'expected an https'],
    ['too much tolerance', 'Seconds: 5', 'Seconds: 301', 'must be <= 300'],
    ['an empty prefix', 'prefix: cart/', 'prefix: ""', 'must not be empty'],
    ['no algorithm', '[EdDSA]', '[]', 'access.issuers[1].algorithms: must not be empty'],
    ['an issuer without keys', 'jwksFile: ./other.jwks, ', '', 'issuers[1]: expected either jwksUrl or jwksFile'],
    [
      'a key server that is none',
      'https://login.example/shop/keys',
      'login/keys',
      'issuers[0].jwksUrl: expected an https',
    ],
    [
      'an unknown role of a JWT',
      'admins: [admin, shop]',
      'admins: [shp]',
      "access.issuers[0].roles[\"Shop admins\"][0]: there is no role 'shp', did you mean 'shop'?",
    ],
    ['a typing error in an issuer', 'rolesClaim', 'roleClaim', "unknown field, did you mean 'rolesClaim'?"],
    [
      'a subject without its kind',
      'CN=cart',
      'cart',
      "certificates[0].subject: 'cart' is not the name of a certificate",
    ],
    ['a subject twice', '"URI:spiffe://shop/stock"', 'CN=cart', "certificates[1].subject: 'CN=cart' is already listed"],
    ['a name twice', 'name: second', 'name: first', "access.tokens[1].name: another token is already called 'first'"],
  ])('names %s', (_what, from, to, expected) => {
    expect(CLOSED).toContain(from);
    expect(() => parse(CLOSED.replace(from, to))).toThrow(expected);
  });
});
