/** A certificate that a client has presented, and that chains to a CA certificate in the CA file. */
export interface ClientCertificate {
  /** The certificate's names in OpenSSL notation: `CN=cart`, `DNS:cart.example`, `URI:spiffe://example/cart`. */
  readonly names: readonly string[];
  readonly expiresAtMs: number;
}

export interface ClientCertificates {
  /** `undefined` if this connection's client presented no certificate that was valid at the time. */
  certificateOf(connection: object): ClientCertificate | undefined;
}
