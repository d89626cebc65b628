import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { IssuerRule, JwtAlgorithm } from '@meridian/core/cluster/access/access-rules';
import { type CryptoKey, exportJWK, generateKeyPair, type JWK, type JWTPayload, SignJWT } from 'jose';

export const AUDIENCE = 'meridian';
export const ISSUER = 'https://login.example/shop';

export interface IssuerKey {
  /** Its name in the key set and in tokens. */
  readonly id: string | undefined;
  readonly algorithm: JwtAlgorithm;
  readonly privateKey: CryptoKey;
  readonly jwk: JWK;
}

export async function newKey(id?: string, algorithm: JwtAlgorithm = 'ES256'): Promise<IssuerKey> {
  const { privateKey, publicKey } = await generateKeyPair(algorithm);
  const named = id === undefined ? {} : { kid: id };
  return { id, algorithm, privateKey, jwk: { ...(await exportJWK(publicKey)), ...named, alg: algorithm, use: 'sig' } };
}

/** A token that is valid for an hour, unless `claims` say something else. `undefined` removes a claim. */
export function sign({ id, algorithm, privateKey }: IssuerKey, claims: JWTPayload = {}): Promise<string> {
  const nowSeconds = Math.floor(Date.now() / 1_000);
  const usual = {
    iss: ISSUER,
    aud: AUDIENCE,
    sub: 'alice',
    roles: ['writers'],
    iat: nowSeconds,
    exp: nowSeconds + 3_600,
  };
  const header = { alg: algorithm, ...(id === undefined ? {} : { kid: id }) };
  return new SignJWT({ ...usual, ...claims }).setProtectedHeader(header).sign(privateKey);
}

export function ruleWith(keys: IssuerRule['keys'], more: Partial<IssuerRule> = {}): IssuerRule {
  return {
    issuer: ISSUER,
    audience: AUDIENCE,
    algorithms: ['ES256'],
    rolesClaim: 'roles',
    clockToleranceSeconds: 30,
    roles: new Map([['writers', ['writer']]]),
    keys,
    ...more,
  };
}

/** Serves the public keys of an issuer on 127.0.0.1. */
export class KeyServer {
  keys: readonly IssuerKey[];
  /** How many requests came. */
  asked = 0;
  /** Responds with this status instead of the keys. */
  failing: number | undefined;
  readonly #server: Server;

  constructor(...keys: readonly IssuerKey[]) {
    this.keys = keys;
    this.#server = createServer((_request, response) => {
      this.asked++;
      response.writeHead(this.failing ?? 200, { 'content-type': 'application/json', connection: 'close' });
      response.end(this.failing === undefined ? JSON.stringify({ keys: this.keys.map(({ jwk }) => jwk) }) : '');
    });
  }

  async listen(port = 0): Promise<string> {
    await new Promise<void>((resolve) => this.#server.listen(port, '127.0.0.1', resolve));
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/keys`;
  }

  close(): Promise<void> {
    this.#server.closeAllConnections();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }
}
