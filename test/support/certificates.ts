import { createPublicKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Certificate {
  readonly certificate: string;
  readonly key: string;
}

export interface Issue {
  /** The only use that it is good for. */
  readonly usage?: 'serverAuth' | 'clientAuth';
  /** For how long it is valid. With a negative number it has expired. */
  readonly days?: number;
}

const DAY_MS = 24 * 3_600_000;
const USUAL_DAYS = 2;

/**
 * Creates certificates for tests, signed by its own certificate authority. It encodes them itself (RFC 5280, 4.1), because
 * the library behind `meridian init` cannot sign synchronously.
 */
export class Authority {
  readonly #directory: string;
  readonly #commonName: string;
  readonly #own: Certificate;
  /** The extensions of each certificate that it has issued, by its name. */
  readonly #extensions = new Map<string, readonly Buffer[]>();

  /** Authorities in one directory need different names. With `above`, it is an authority below another one. */
  constructor(directory: string, name = 'authority', above?: Authority) {
    this.#directory = directory;
    this.#commonName = above ? name : `${name} of a test`;
    this.#own = this.#paths(name);
    const isAuthority = sequence(oid('basicConstraints'), TRUE, der(TAG.octets, sequence(TRUE)));
    (above ?? this).#create(this.#commonName, this.#own, [isAuthority], USUAL_DAYS);
  }

  /** An authority whose certificate this one has signed. */
  intermediate(name: string): Authority {
    return new Authority(this.#directory, name, this);
  }

  /** The certificate to trust, as a file. */
  get rootCertificate(): string {
    return this.#own.certificate;
  }

  /**
   * `names` are in the format of certificates, such as `DNS:localhost,IP:127.0.0.1`. A comma before a space belongs to
   * its name. Clients need no names.
   */
  issue(commonName: string, names?: string, { usage, days = USUAL_DAYS }: Issue = {}): Certificate {
    const issued = this.#paths(commonName);
    const extensions = [extension('basicConstraints', [])];
    if (names !== undefined) extensions.push(extension('subjectAltName', names.split(/,(?! )/).map(alternativeName)));
    if (usage !== undefined) extensions.push(extension('extendedKeyUsage', [oid(usage)]));
    this.#create(commonName, issued, extensions, days);
    return issued;
  }

  /** Another certificate for a name and key that have one, as a file. */
  renew(commonName: string, days: number): string {
    const { certificate } = this.#paths(`${commonName}-${days}`);
    this.#sign(commonName, { ...this.#paths(commonName), certificate }, days);
    return certificate;
  }

  #create(commonName: string, files: Certificate, extensions: readonly Buffer[], days: number): void {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    writeFileSync(files.key, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
    this.#extensions.set(commonName, extensions);
    this.#sign(commonName, files, days);
  }

  #sign(commonName: string, { certificate, key }: Certificate, days: number): void {
    const algorithm = sequence(oid('ecdsaWithSha256'));
    const contents = sequence(
      VERSION_3,
      der(TAG.integer, Buffer.of(1), randomBytes(15)),
      algorithm,
      distinguishedName(this.#commonName),
      sequence(time(Date.now()), time(Date.now() + days * DAY_MS)),
      distinguishedName(commonName),
      createPublicKey(readFileSync(key)).export({ type: 'spki', format: 'der' }),
      der(TAG.extensions, sequence(...(this.#extensions.get(commonName) ?? []))),
    );
    const signature = der(TAG.bits, Buffer.of(0), sign('sha256', contents, readFileSync(this.#own.key)));
    writeFileSync(certificate, new X509Certificate(sequence(contents, algorithm, signature)).toString());
  }

  #paths(name: string): Certificate {
    return { certificate: join(this.#directory, `${name}.pem`), key: join(this.#directory, `${name}.key`) };
  }
}

const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  text: 0x0c,
  time: 0x17,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
};
const NAME_TAG = { DNS: 0x82, URI: 0x86, IP: 0x87 };
/** Object identifiers, already encoded. */
const OID = {
  commonName: '550403',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  extendedKeyUsage: '551d25',
  serverAuth: '2b06010505070301',
  clientAuth: '2b06010505070302',
  ecdsaWithSha256: '2a8648ce3d040302',
};
const TRUE = der(TAG.boolean, Buffer.of(0xff));
const VERSION_3 = der(TAG.version, der(TAG.integer, Buffer.of(2)));

/** A value of less than 64 KiB in DER: its tag, its length and its contents. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const contents = Buffer.concat(parts);
  const { length } = contents;
  const lengthBytes = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...lengthBytes), contents]);
}

const sequence = (...parts: readonly Buffer[]) => der(TAG.sequence, ...parts);
const oid = (name: keyof typeof OID) => der(TAG.oid, Buffer.from(OID[name], 'hex'));

function extension(name: keyof typeof OID, values: readonly Buffer[]): Buffer {
  return sequence(oid(name), der(TAG.octets, sequence(...values)));
}

function distinguishedName(commonName: string): Buffer {
  return sequence(der(TAG.set, sequence(oid('commonName'), der(TAG.text, Buffer.from(commonName)))));
}

function alternativeName(name: string): Buffer {
  const [kind, value] = name.split(/:(.*)/) as [keyof typeof NAME_TAG, string];
  return der(NAME_TAG[kind], kind === 'IP' ? Buffer.from(value.split('.').map(Number)) : Buffer.from(value));
}

function time(atMs: number): Buffer {
  return der(TAG.time, Buffer.from(`${new Date(atMs).toISOString().slice(2, 19).replaceAll(/\D/g, '')}Z`));
}
