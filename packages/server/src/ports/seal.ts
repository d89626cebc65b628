/**
 * Signs the tokens that clients send back: contexts, session tokens and cursors. All nodes derive the key from the
 * cluster's secret.
 */
export interface Seal {
  /** Returns a token of A-Z a-z 0-9 _ - that is valid for `purpose` only. Its holder can read `payload`. */
  seal(purpose: string, payload: Uint8Array): string;
  /** The payload, or `undefined` if this cluster did not seal `text` for this purpose. Compares in constant time. */
  open(purpose: string, text: string): Uint8Array | undefined;
  /** Set during secret rotation, when `open` also accepts tokens that were sealed with the cluster's other secrets. */
  readonly hasOtherSecrets?: boolean;
}
