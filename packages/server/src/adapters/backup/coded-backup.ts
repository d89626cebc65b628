// Encodes the *segments* of a backup (its objects, each a batch of one store's records), and decodes them again.
// Encryption uses the format of the `age` program: a file starts with a header that holds its encrypted *file key*.

import { type Backup, type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import {
  type AgeHeader,
  createDecrypter,
  decryptAge,
  decryptAgeHeader,
  encryptAge,
  hasHeader,
  isAgeEncrypted,
  isPublicKey,
  newHeader,
} from './age-file.ts';
import { compressObject, decompressObject } from './object-coding.ts';

/**
 * Decrypting a header takes ten times as long as the rest of a small segment, and each store writes 60,000 segments per week.
 * Segments therefore share a header, although the age specification requires a new file key each time. The cost is that a node
 * holds the key to everything it has written under its current header. These limits keep that exposure small.
 */
const SHARED_SEGMENTS_MAX = 360;
const SHARED_MS_MAX = 3_600_000;

export interface BackupKeys {
  /** Segments are encrypted for this key's owner. If `undefined`, they are not encrypted. */
  readonly publicKey?: string | undefined;
  /** The secret keys for decrypting segments. Each key is tried. */
  readonly identities?: readonly string[];
}

/** Compresses and encrypts segments before they go to the target. `age -d -i KEY OBJECT | zstd -d` undoes both. */
export class CodedBackup implements Backup {
  readonly target: BackupTarget;
  readonly #keys: BackupKeys;
  #decrypter: ReturnType<typeof createDecrypter> | undefined;
  /** The header that new segments share, until `untilMs` or until it has been used `left` more times. */
  #currentHeader: { readonly header: AgeHeader; readonly untilMs: number; left: number } | undefined;
  #lastDecryptedHeader: AgeHeader | undefined;

  /** @throws BackupTargetError if the public key is invalid */
  constructor(target: BackupTarget, keys: BackupKeys) {
    if (keys.publicKey !== undefined && !isPublicKey(keys.publicKey))
      throw new BackupTargetError(
        'INVALID',
        'The public key is invalid. A valid key begins with age1, and "meridian backup key" prints one.',
      );
    this.target = target;
    this.#keys = keys;
  }

  async encode(segment: Uint8Array): Promise<Uint8Array> {
    const { publicKey } = this.#keys;
    const compressed = await compressObject(segment);
    return publicKey === undefined ? compressed : encryptAge(compressed, await this.#headerFor(publicKey));
  }

  async #headerFor(publicKey: string): Promise<AgeHeader> {
    if (!this.#currentHeader || this.#currentHeader.left <= 0 || performance.now() >= this.#currentHeader.untilMs) {
      const header = await newHeader(publicKey);
      this.#currentHeader = { header, untilMs: performance.now() + SHARED_MS_MAX, left: SHARED_SEGMENTS_MAX };
    }
    this.#currentHeader.left -= 1;
    return this.#currentHeader.header;
  }

  async decode(name: string, stored: Uint8Array): Promise<Uint8Array> {
    const content = decompressObject(isAgeEncrypted(stored) ? await this.#decrypt(name, stored) : stored);
    if (!content)
      throw new BackupTargetError(
        'DAMAGED',
        `The backup is damaged: ${name} cannot be read. Run "meridian backup verify" to list the corrupt objects and request a new full backup.`,
      );
    return content;
  }

  async #decrypt(name: string, bytes: Uint8Array): Promise<Uint8Array> {
    const { identities = [] } = this.#keys;
    if (identities.length === 0)
      throw new BackupTargetError(
        'LOCKED',
        'The backup is encrypted. Name the file with its secret key: --key-file FILE.',
      );
    try {
      this.#decrypter ??= createDecrypter(identities);
      if (!this.#lastDecryptedHeader || !hasHeader(bytes, this.#lastDecryptedHeader))
        this.#lastDecryptedHeader = await decryptAgeHeader(bytes, this.#decrypter);
      return decryptAge(bytes, this.#lastDecryptedHeader);
    } catch (cause) {
      const isOtherKey = /identit/i.test((cause as Error).message);
      throw isOtherKey
        ? new BackupTargetError(
            'LOCKED',
            `The backup object ${name} was encrypted for another key. Pass the matching private key with --key-file, which can be repeated.`,
            { cause },
          )
        : new BackupTargetError(
            'DAMAGED',
            `The backup is damaged: ${name} cannot be decrypted. Run "meridian backup verify" to list the corrupt objects and request a new full backup.`,
            { cause },
          );
    }
  }
}
