// Helpers shared by the parsers of PostgreSQL and Redis URLs.

import type { SettingParser } from './setting-kinds.ts';

/** The query parameters of a database URL. Errors have one-line, user-facing messages. */
export class UrlParameters {
  readonly #values = new Map<string, string>();

  constructor(query: URLSearchParams, names: readonly string[]) {
    for (const [name, value] of query) {
      if (!names.includes(name))
        throw new Error(`unknown parameter ${JSON.stringify(name)}: expected one of ${names.join(', ')}`);
      if (this.#values.has(name)) throw new Error(`the URL parameter ${name} is given twice: remove one`);
      if (value === '') throw new Error(`the URL parameter ${name} is empty: give it a value, or remove it`);
      this.#values.set(name, value);
    }
  }

  get(name: string): string | undefined {
    return this.#values.get(name);
  }

  parseOrDefault<Value>(name: string, kind: SettingParser<Value>, defaultValue: Value): Value {
    return this.parseOptional(name, kind) ?? defaultValue;
  }

  parseOptional<Value>(name: string, kind: SettingParser<Value>): Value | undefined {
    const text = this.#values.get(name);
    return text === undefined ? undefined : parseUrlPart(name, kind, text);
  }

  /** PEM files: the CA certificates that may sign the server's certificate, and this node's own certificate and key. */
  certificateFiles(): DatabaseCertificateFiles {
    const certificate = this.get('sslcert');
    const key = this.get('sslkey');
    if ((certificate === undefined) !== (key === undefined))
      throw new Error('sslcert and sslkey must be used together');
    return { rootCertificate: this.get('sslrootcert'), certificate, key };
  }
}

export interface DatabaseCertificateFiles {
  readonly rootCertificate: string | undefined;
  readonly certificate: string | undefined;
  readonly key: string | undefined;
}

export function parseUrlPart<Value>(name: string, kind: SettingParser<Value>, text: string): Value {
  const value = kind.parse(text);
  if (value === undefined) throw new Error(`${name} is ${JSON.stringify(text)}: expected ${kind.expected}`);
  return value;
}

/** Percent-decodes a URL component. */
export function percentDecodePart(part: string, partName: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new Error(`${partName} in the URL has a % without two hexadecimal digits after it: write a literal % as %25`);
  }
}
