/** Hashes that place keys and compare records. They must never change, because they determine where data is stored. */
export interface Hashes {
  /** xxh3-64 of a text's UTF-8 bytes. */
  readonly text: (text: string) => bigint;
  /** xxh3-64 of bytes. */
  readonly bytes: (bytes: Uint8Array) => bigint;
}
