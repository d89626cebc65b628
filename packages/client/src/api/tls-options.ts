// The client's TLS options. Declared separately from the code that uses them, whose declarations need
// Node's types, so that browser programs compile without those types.

export interface TlsOptions {
  readonly ca?: string | readonly string[] | undefined;
  readonly clientCertificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  /** The certificate, followed by any intermediate certificates. */
  readonly certificate: string;
  readonly key: string;
}
