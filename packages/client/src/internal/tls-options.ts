// Apart from the code that uses them, whose declarations need Node's types. Programs for browsers compile without those.

export interface TlsOptions {
  readonly ca?: string | readonly string[] | undefined;
  readonly clientCertificate?: ClientCertificate | undefined;
}

export interface ClientCertificate {
  /** The certificate, then those between it and a root. */
  readonly certificate: string;
  readonly key: string;
}
