// @module-tag ci

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { IssuerRule } from '@meridian/core/cluster/access/access-rules';
import { CompactSign, exportJWK, exportSPKI, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { KeptLog } from '../../../../../test/conformance/transport-networks.ts';
import type { JwtVerifier } from '../../ports/jwt-verifier.ts';
import { systemClock } from '../system/system-clock.ts';
import { AUDIENCE, ISSUER, type IssuerKey, KeyServer, newKey, ruleWith, sign } from './issuer.testing.ts';
import { startJwtVerifier } from './jwt-verifier.ts';

const HOUR_MS = 3_600_000;
const UNCHECKED = { problem: 'the keys of its issuer cannot be loaded', isUnchecked: true };
let key: IssuerKey;
let server: KeyServer;
let url: string;
const opened: JwtVerifier[] = [];

beforeAll(async () => {
  key = await newKey('k1');
  server = new KeyServer(key);
  url = await server.listen();
});
afterAll(() => server.close());
afterEach(() => {
  for (const verifier of opened.splice(0)) verifier.stop();
});

function open(...rules: readonly IssuerRule[]): { verifier: JwtVerifier; log: KeptLog } {
  const log = new KeptLog();
  const verifier = startJwtVerifier(rules.length > 0 ? rules : [ruleWith({ url })], { clock: systemClock, log });
  opened.push(verifier);
  return { verifier, log };
}

const check = (token: string, nowMs = Date.now()) => open().verifier.verify(token, nowMs);

describe('a JWT', () => {
  it('is accepted from the issuer, with its claims and the time when it expires', async () => {
    const exp = Math.floor(Date.now() / 1_000) + 600;
    const result = await check(await sign(key, { exp }));
    expect(result).toMatchObject({
      claims: { sub: 'alice' },
      rule: { issuer: ISSUER },
      expiresAtMs: (exp + 30) * 1_000,
    });
  });

  it.each<[string, Record<string, unknown>, string]>([
    ['of another issuer', { iss: 'https://evil.example' }, 'unknown issuer'],
    ['without an issuer', { iss: undefined }, 'unknown issuer'],
    ['for another audience', { aud: 'shop' }, 'other audience'],
    ['without an audience', { aud: undefined }, 'other audience'],
    ['that is valid for ever', { exp: undefined }, 'no claim exp'],
    ['with a text as its expiry', { exp: 'never' }, 'wrong claim exp'],
    ['that has expired', { exp: Date.now() / 1_000 - 60 }, 'expired'],
    ['that is not valid yet', { nbf: Date.now() / 1_000 + 60 }, 'not valid yet'],
  ])('%s is rejected', async (_what, claims, problem) => {
    // `SignJWT` cannot create some of these tokens.
    expect(await check(await signAnything(claims))).toEqual({ problem });
  });

  async function signAnything(claims: Record<string, unknown>): Promise<string> {
    const [, payload = ''] = (await sign(key)).split('.');
    const usual = JSON.parse(Buffer.from(payload, 'base64url').toString());
    return new CompactSign(new TextEncoder().encode(JSON.stringify({ ...usual, ...claims })))
      .setProtectedHeader({ alg: key.algorithm, kid: 'k1' })
      .sign(key.privateKey);
  }

  it('may be a little older or newer than the clock of this node', async () => {
    const seconds = Math.floor(Date.now() / 1_000);
    expect(await check(await sign(key, { exp: seconds - 20 }))).toHaveProperty('claims');
    expect(await check(await sign(key, { nbf: seconds + 20 }))).toHaveProperty('claims');
  });

  it('is rejected with anything changed', async () => {
    const token = await sign(key);
    const [header = '', payload = '', signature = ''] = token.split('.');
    const admin = Buffer.from(
      JSON.stringify({ ...JSON.parse(Buffer.from(payload, 'base64url').toString()), roles: ['admins'] }),
    ).toString('base64url');
    const { verifier } = open();
    for (const corrupt of [
      `${header}.${admin}.${signature}`,
      `${header}.${payload}.`,
      `${header}.${payload}.${signature.slice(0, -4)}`,
      `${header}.${payload}.${signature[0] === 'A' ? 'B' : 'A'}${signature.slice(1)}`,
    ])
      expect(await verifier.verify(corrupt, Date.now()), corrupt).toEqual({ problem: 'wrong signature' });
    for (const corrupt of ['a.b.c', `${header}..${signature}`, `e30.${payload}.${signature}`, `x${token}`])
      expect(await verifier.verify(corrupt, Date.now()), corrupt).toHaveProperty('problem');
  });

  it('is rejected without a signature', async () => {
    const token = new UnsecuredJWT({ iss: ISSUER, aud: AUDIENCE, sub: 'alice' }).setExpirationTime('1h').encode();
    expect(await check(token)).toEqual({ problem: 'algorithm not allowed' });
  });

  it('is rejected if it was signed with the public key as if that were a secret', async () => {
    const { publicKey, privateKey } = await generateKeyPair('RS256', { extractable: true });
    const rsa: IssuerKey = {
      id: 'rsa',
      algorithm: 'RS256',
      privateKey,
      jwk: { ...(await exportJWK(publicKey)), kid: 'rsa' },
    };
    const ofRsa = new KeyServer(rsa);
    const { verifier } = open(ruleWith({ url: await ofRsa.listen() }, { algorithms: ['RS256'] }));
    const claims = { iss: ISSUER, aud: AUDIENCE, exp: Date.now() / 1_000 + 60 };
    for (const secret of [await exportSPKI(publicKey), JSON.stringify(rsa.jwk)]) {
      const forged = await new SignJWT(claims)
        .setProtectedHeader({ alg: 'HS256', kid: 'rsa' })
        .sign(new TextEncoder().encode(secret));
      expect(await verifier.verify(forged, Date.now())).toEqual({ problem: 'algorithm not allowed' });
    }
    expect(await verifier.verify(await sign(rsa), Date.now())).toHaveProperty('claims');
    await ofRsa.close();
  });

  it('is rejected if its algorithm is not in the list, even if the key fits', async () => {
    const { verifier } = open(ruleWith({ url }, { algorithms: ['RS256', 'EdDSA'] }));
    expect(await verifier.verify(await sign(key), Date.now())).toEqual({ problem: 'algorithm not allowed' });
  });

  it('is rejected if another key signed it under the same name', async () => {
    expect(await check(await sign(await newKey('k1')))).toEqual({ problem: 'wrong signature' });
  });

  it('need not name its key, even if there are several', async () => {
    const old = await newKey('old');
    const ofTwo = new KeyServer(old, key);
    const { verifier } = open(ruleWith({ url: await ofTwo.listen() }));
    const nameless = (by: IssuerKey) =>
      new SignJWT({ iss: ISSUER, aud: AUDIENCE, exp: Date.now() / 1_000 + 60 })
        .setProtectedHeader({ alg: 'ES256' })
        .sign(by.privateKey);
    expect(await verifier.verify(await nameless(key), Date.now())).toHaveProperty('claims');
    expect(await verifier.verify(await nameless(old), Date.now())).toHaveProperty('claims');
    expect(await verifier.verify(await nameless(await newKey('x')), Date.now())).toEqual({
      problem: 'wrong signature',
    });
    await ofTwo.close();
  });

  it('needs no audience if it was made for the client that the rule names', async () => {
    const { verifier } = open(ruleWith({ url }, { audience: 'client-1' }));
    const check = async (claims: Record<string, unknown>) => verifier.verify(await sign(key, claims), Date.now());
    expect(await check({ aud: undefined, client_id: 'client-1' })).toHaveProperty('claims');
    expect(await check({ aud: undefined, client_id: 'client-2' })).toEqual({ problem: 'other audience' });
    expect(await check({ aud: 'shop', client_id: 'client-1' })).toEqual({ problem: 'other audience' });
  });

  it('is checked with the rule for its audience', async () => {
    const { verifier } = open(
      ruleWith({ url }, { audience: 'shop', rolesClaim: 'groups' }),
      ruleWith({ url }, { audience: 'meridian' }),
    );
    expect(await verifier.verify(await sign(key, { aud: ['a', 'shop'] }), 0)).toMatchObject({
      rule: { rolesClaim: 'groups' },
    });
    expect(await verifier.verify(await sign(key), Date.now())).toMatchObject({ rule: { rolesClaim: 'roles' } });
  });
});

describe('the server with the keys', () => {
  it('is not needed for known keys, and its tokens are rejected before its first response', async () => {
    const away = new KeyServer(key);
    const rule = ruleWith({ url: await away.listen() });
    const { verifier } = open(rule);
    expect(await verifier.verify(await sign(key), Date.now())).toHaveProperty('claims');
    await away.close();
    expect(await verifier.verify(await sign(key, { sub: 'bob' }), Date.now())).toHaveProperty('claims');
    const late = open(rule);
    expect(await late.verifier.verify(await sign(key), Date.now())).toEqual(UNCHECKED);
    expect(late.log.warnings()).toEqual([expect.stringMatching(/^warn .* its tokens are rejected .*"ECONNREFUSED"/)]);
  });

  it.each([
    ['a new name', 'k2', 'unknown key'],
    ['the same name', 'k1', 'wrong signature'],
    ['no name', undefined, 'wrong signature'],
  ])('may replace its key by one with %s', async (_what, id, problem) => {
    const [old, next] = await Promise.all([newKey(id === undefined ? id : 'k1'), newKey(id)]);
    const rotating = new KeyServer(old);
    const { verifier } = open(ruleWith({ url: await rotating.listen() }));
    let changes = 0;
    verifier.onKeysChange(() => changes++);
    expect(await verifier.verify(await sign(old), Date.now())).toHaveProperty('claims');
    rotating.keys = [next];
    expect(await verifier.verify(await sign(next), Date.now())).toHaveProperty('claims');
    expect(await verifier.verify(await sign(old), Date.now())).toEqual({ problem });
    expect(changes).toBe(2);
    await rotating.close();
  });

  it('is not asked for each token with a wrong signature', async () => {
    const asked = new KeyServer(key);
    const { verifier } = open(ruleWith({ url: await asked.listen() }));
    const forger = await newKey('k1');
    for (let at = 0; at < 20; at++)
      expect(await verifier.verify(await sign(forger, { sub: `${at}` }), Date.now())).toHaveProperty('problem');
    expect(asked.asked).toBeLessThanOrEqual(2);
    await asked.close();
  });

  it('decides about a token that no known key fits, so that one cannot be rejected for good without it', async () => {
    const away = new KeyServer(key);
    const { verifier } = open(ruleWith({ url: await away.listen() }));
    expect(await verifier.verify(await sign(key), Date.now())).toHaveProperty('claims');
    await away.close();
    for (const id of ['k1', 'k2'])
      expect(await verifier.verify(await sign(await newKey(id)), Date.now())).toEqual(UNCHECKED);
    expect(await verifier.verify(await sign(key, { exp: 1 }), Date.now())).toEqual({ problem: 'expired' });
  });

  it.each([500, 301])('gives no keys with the status %i', async (status) => {
    const failing = new KeyServer(key);
    failing.failing = status;
    const { verifier, log } = open(ruleWith({ url: await failing.listen() }));
    expect(await verifier.verify(await sign(key), Date.now())).toEqual(UNCHECKED);
    expect(log.warnings()).toEqual([expect.stringContaining(`responded with HTTP status ${status}`)]);
    await failing.close();
  });
});

describe('a file with the keys', () => {
  it('is read again when it has changed', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'keys-'));
    const path = join(directory, 'login.jwks');
    const write = (...keys: readonly IssuerKey[]) =>
      writeFileSync(path, JSON.stringify({ keys: keys.map(({ jwk }) => jwk) }));
    write(key);
    const { verifier } = open(ruleWith({ path }));
    const [old, next] = [await sign(key), await newKey('k2')];
    expect(await verifier.verify(old, Date.now())).toHaveProperty('claims');
    const changed = new Promise<void>((resolve) => verifier.onKeysChange(resolve));
    write(next);
    await changed;
    expect(await verifier.verify(old, Date.now())).toEqual({ problem: 'unknown key' });
    expect(await verifier.verify(await sign(next), Date.now())).toHaveProperty('claims');
    rmSync(directory, { recursive: true });
  });

  it('is named in the log if it is missing', async () => {
    const { verifier, log } = open(ruleWith({ path: '/nowhere/login.jwks' }));
    expect(await verifier.verify(await sign(key), Date.now() + HOUR_MS / 2)).toEqual(UNCHECKED);
    expect(log.warnings()).toEqual([expect.stringContaining('key set file cannot be read (ENOENT)')]);
  });
});
