import { readFileSync } from 'node:fs';
import { Agent as HttpAgent, request as httpRequest } from 'node:http';
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https';
import { resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { bytesText, countText } from '@meridian/client/reports/figures';
import type { Dependencies } from '../../dependencies.ts';
import { CommandFailure, EXIT } from '../../exit-codes.ts';
import {
  type ImportRules,
  keyNameProblem,
  type ScannedKey,
  type ServerSource,
  type SourceItem,
  type SourcePage,
} from './server-source.ts';

const EXPECTED_URL_FORMAT =
  'expected etcd://[user:password@]host[:port][?prefix=TEXT], or etcds:// with TLS and the parameters sslrootcert, sslcert and sslkey';
const PARAMETERS = ['prefix', 'sslrootcert', 'sslcert', 'sslkey'];
const REQUEST_TIMEOUT_MS = 30_000;
/** etcd limits a page by key count, not by bytes. Pages therefore start small, and grow while their values are small. */
const PAGE = { keysMin: 8, keysMax: 2_000, bytes: 4 * 1024 * 1024 };
const LEASES_AT_ONCE = 32;
/** As a key, the smallest key. Appended to a key, it gives the next possible key. As a range end, it means no end. */
const ZERO_BYTE = Buffer.of(0);

/**
 * A key-value pair from etcd's JSON gateway. Keys and values are base64, and 64-bit numbers are strings.
 * Fields with their default value are omitted.
 */
interface Pair {
  readonly key: string;
  readonly value?: string;
  readonly lease?: string;
}

/**
 * An import source that reads etcd 3.4 or later through its JSON gateway. Each page is read at the latest revision,
 * because an older one may be compacted.
 */
export class EtcdSource implements ServerSource {
  readonly name: string;
  readonly identity: string;
  readonly #url: URL;
  readonly #agent: HttpAgent;
  readonly #rules: ImportRules;
  readonly #prefix: Buffer;
  #token: string | undefined;
  #leasedKeyCount = 0;

  /** @throws CommandFailure */
  constructor(
    urlText: string,
    rules: ImportRules,
    { workingDirectory: directory }: Pick<Dependencies, 'workingDirectory'>,
  ) {
    const url = URL.canParse(urlText) ? new URL(urlText) : undefined;
    if (
      !url?.hostname ||
      url.pathname.length > 1 ||
      ![...url.searchParams.keys()].every((name) => PARAMETERS.includes(name))
    )
      throw new CommandFailure(EXIT.usage, `The URL of etcd is wrong: ${EXPECTED_URL_FORMAT}.`);
    const [ca, cert, key] = PARAMETERS.slice(1)
      .map((name) => url.searchParams.get(name))
      .map((file) => (file === null ? undefined : readFileSync(resolve(directory, file))));
    url.port ||= '2379';
    this.#url = url;
    this.#agent =
      url.protocol === 'etcds:'
        ? new HttpsAgent({ keepAlive: true, ca, cert, key })
        : new HttpAgent({ keepAlive: true });
    this.#rules = rules;
    this.#prefix = Buffer.from(url.searchParams.get('prefix') ?? '');
    this.name = url.host;
    this.identity = `${url.host} ${this.#prefix.toString()}`;
  }

  notices(): readonly string[] {
    if (this.#leasedKeyCount === 0) return [];
    return [
      `Keys on a lease: ${countText(this.#leasedKeyCount)}. The remaining lease time becomes their TTL, which is not renewed.`,
    ];
  }

  async *scan(): AsyncIterable<readonly ScannedKey[]> {
    this.#leasedKeyCount = 0;
    for await (const [pairs] of this.#readPages(undefined)) {
      this.#leasedKeyCount += pairs.filter(({ lease }) => lease !== undefined).length;
      yield pairs.map((pair) => ({ name: Buffer.from(pair.key, 'base64'), unsupportedReason: this.#obstacleOf(pair) }));
    }
  }

  async *read(from: string | undefined): AsyncIterable<SourcePage> {
    for await (const [allPairs, nextCursor] of this.#readPages(from)) {
      const pairs = allPairs.filter((pair) => !this.#obstacleOf(pair));
      const expiries = await this.#leaseExpiries([...new Set(pairs.flatMap(({ lease }) => lease ?? []))]);
      const items = pairs.flatMap(({ key, value = '', lease }): SourceItem | [] => {
        // Null if the key never expires. `undefined` if its lease has already expired, and the key is then skipped.
        const expiresAtMs = lease === undefined ? null : expiries.get(lease);
        const content = { type: 'string', bytes: Buffer.from(value, 'base64') } as const;
        return expiresAtMs === undefined ? [] : { name: Buffer.from(key, 'base64'), content, expiresAtMs };
      });
      yield { parts: [items], nextCursor };
    }
  }

  /** Whether etcd has each of these sorted keys. `undefined` for a key outside the prefix. */
  async hasKeys(names: readonly Buffer[]): Promise<readonly (boolean | undefined)[]> {
    const isUnderPrefix = (name: Buffer): boolean => name.subarray(0, this.#prefix.length).equals(this.#prefix);
    const namesUnderPrefix = names.filter(isUnderPrefix);
    const existingKeys = new Set<string>();
    const [first, last] = [namesUnderPrefix[0], namesUnderPrefix.at(-1)];
    if (first && last)
      for await (const [pairs] of this.#readPages(first.toString('base64'), Buffer.concat([last, ZERO_BYTE]), true))
        for (const { key } of pairs) existingKeys.add(key);
    return names.map((name) => (isUnderPrefix(name) ? existingKeys.has(name.toString('base64')) : undefined));
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Why the key cannot be imported, to complete the message "Keys that ...". `undefined` if it can be imported. */
  #obstacleOf({ key, value = '' }: Pair): string | undefined {
    const { valueBytesMax } = this.#rules;
    const isLarge = Buffer.byteLength(value, 'base64') > valueBytesMax;
    return (
      keyNameProblem(Buffer.from(key, 'base64'), this.#rules) ??
      (isLarge ? `are larger than ${bytesText(valueBytesMax)}` : undefined)
    );
  }

  async *#readPages(
    from: string | undefined,
    end = prefixRangeEnd(this.#prefix),
    keysOnly = false,
  ): AsyncIterable<readonly [readonly Pair[], next: string | undefined]> {
    let limit = keysOnly ? PAGE.keysMax : PAGE.keysMin;
    for (
      let key: string | undefined = from ?? (this.#prefix.length > 0 ? this.#prefix : ZERO_BYTE).toString('base64');
      key !== undefined;
    ) {
      const range: object = { key, range_end: end.toString('base64'), limit, keys_only: keysOnly };
      const { kvs = [], more } = await this.#call<{ kvs?: readonly Pair[]; more?: boolean }>('kv/range', range);
      const last = kvs.at(-1);
      key = more && last ? Buffer.concat([Buffer.from(last.key, 'base64'), ZERO_BYTE]).toString('base64') : undefined;
      const largest = Math.max(1, ...kvs.map(({ value = '' }) => value.length));
      limit = Math.max(PAGE.keysMin, Math.min(PAGE.keysMax, 4 * limit, Math.floor(PAGE.bytes / largest)));
      yield [kvs, key];
    }
  }

  /** The expiry time of each lease. Expired leases are omitted. */
  async #leaseExpiries(leases: readonly string[]): Promise<ReadonlyMap<string, number>> {
    const expiries = new Map<string, number>();
    const fetchExpiry = async (lease: string): Promise<void> => {
      const { TTL } = await this.#call<{ TTL?: string }>('lease/timetolive', { ID: lease });
      if (Number(TTL) > 0) expiries.set(lease, Date.now() + 1_000 * Number(TTL));
    };
    for (let at = 0; at < leases.length; at += LEASES_AT_ONCE)
      await Promise.all(leases.slice(at, at + LEASES_AT_ONCE).map(fetchExpiry));
    return expiries;
  }

  /** Calls the gateway. Authenticates first if there is no token, and again if the token has expired. */
  async #call<Result>(path: string, body: object): Promise<Result> {
    const { username, password } = this.#url;
    for (let tries = 0; ; tries++) {
      if (username !== '' && this.#token === undefined) {
        const login = { name: decodeURIComponent(username), password: decodeURIComponent(password) };
        this.#token = this.#parseResponse<{ token: string }>(await this.#post('auth/authenticate', login)).token;
      }
      const response = await this.#post(path, body);
      if (response.status !== 401 || username === '' || tries > 0) return this.#parseResponse(response);
      this.#token = undefined;
    }
  }

  #parseResponse<Result>({ status, body }: { readonly status: number; readonly body: string }): Result {
    const json: unknown = body.startsWith('{') ? JSON.parse(body) : undefined;
    if (status === 200 && json) return json as Result;
    const reason = (json as { message?: string } | undefined)?.message ?? explainResponse(status, body);
    const advice = /user name is empty/.test(reason) ? ' Log in with etcd://user:password@HOST:PORT.' : '';
    throw new CommandFailure(EXIT.failed, `Cannot read from ${this.name}: ${reason}.${advice}`);
  }

  #post(path: string, body: object): Promise<{ readonly status: number; readonly body: string }> {
    const [send, scheme] = this.#url.protocol === 'etcds:' ? [httpsRequest, 'https'] : [httpRequest, 'http'];
    const headers = this.#token === undefined ? {} : { authorization: this.#token };
    return new Promise((succeed, fail) => {
      const failed = ({ message, code }: NodeJS.ErrnoException) =>
        fail(
          new CommandFailure(
            EXIT.unreachable,
            `Cannot read from ${this.name}: ${message || code}. Check the URL and that etcd is running.`,
          ),
        );
      const options = { method: 'POST', agent: this.#agent, headers, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
      send(`${scheme}://${this.#url.host}/v3/${path}`, options, (response) => {
        text(response).then((read) => succeed({ status: response.statusCode ?? 0, body: read }), failed);
      })
        .on('error', failed)
        .end(JSON.stringify(body));
    });
  }
}

/** Explains a response that is not a regular gateway response. */
function explainResponse(status: number, body: string): string {
  if (/CommonName/.test(body))
    return 'its gateway accepts no client certificate with a common name (CN) once etcd has users. Use a certificate without a CN, and log in with a password';
  if (status === 404)
    return 'it has no JSON gateway under /v3. Use etcd 3.4 or later, and if it has a configuration file, set "enable-grpc-gateway: true" there';
  return `it responds with status ${status}, unlike etcd 3.4 or later. Check that the URL names the client port of etcd`;
}

/** The smallest key after all keys with the prefix. The prefix is UTF-8, so its last byte is not 0xff. */
function prefixRangeEnd(prefix: Buffer): Buffer {
  return prefix.length === 0 ? ZERO_BYTE : Buffer.from(prefix.with(-1, (prefix.at(-1) as number) + 1));
}
