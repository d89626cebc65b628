import { type Backup, type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import {
  type AgeHeader,
  decryptAge,
  decrypterOf,
  encryptAge,
  hasHeader,
  isAge,
  isPublicKey,
  newHeader,
  openHeader,
} from './age-file.ts';
import { compressObject, decompressObject } from './object-coding.ts';

/**
 * Opening a header takes ten times as long as the rest of a small segment, and a week has 60,000 of them for each store. So segments share
 * a header, although the specification of age asks for a new file key each time. The price is that a node has the key to what it has
 * written under its present header. These limits keep that little.
 */
const SHARED_SEGMENTS_MAX = 360;
const SHARED_MS_MAX = 3_600_000;

export interface BackupKeys {
  /** Segments are encrypted for its owner. `undefined`: they are not encrypted. */
  readonly publicKey?: string | undefined;
  /** The secret keys with which encrypted segments are read. Each is tried. */
  readonly identities?: readonly string[];
}

/** Compresses segments before they go to the target, and encrypts them. `age -d -i KEY OBJECT | zstd -d` undoes both. */
export class CodedBackup implements Backup {
  readonly target: BackupTarget;
  readonly #keys: BackupKeys;
  #decrypter: ReturnType<typeof decrypterOf> | undefined;
  #writing: { readonly header: AgeHeader; readonly untilMs: number; left: number } | undefined;
  #lastOpened: AgeHeader | undefined;

  /** @throws BackupTargetError for a public key that is none */
  constructor(target: BackupTarget, keys: BackupKeys) {
    if (keys.publicKey !== undefined && !isPublicKey(keys.publicKey))
      throw new BackupTargetError(
        'INVALID',
        'The public key is wrong. It begins with age1, and "meridian backup key" prints it.',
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
    if (!this.#writing || this.#writing.left <= 0 || performance.now() >= this.#writing.untilMs) {
      const header = await newHeader(publicKey);
      this.#writing = { header, untilMs: performance.now() + SHARED_MS_MAX, left: SHARED_SEGMENTS_MAX };
    }
    this.#writing.left -= 1;
    return this.#writing.header;
  }

  async decode(name: string, stored: Uint8Array): Promise<Uint8Array> {
    const content = decompressObject(isAge(stored) ? await this.#decrypt(name, stored) : stored);
    if (!content) throw new BackupTargetError('DAMAGED', `The backup is damaged: ${name} cannot be read.`);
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
      this.#decrypter ??= decrypterOf(identities);
      if (!this.#lastOpened || !hasHeader(bytes, this.#lastOpened))
        this.#lastOpened = await openHeader(bytes, this.#decrypter);
      return decryptAge(bytes, this.#lastOpened);
    } catch (cause) {
      const isOtherKey = /identit/i.test((cause as Error).message);
      throw isOtherKey
        ? new BackupTargetError('LOCKED', `The backup was encrypted for another key, at least ${name}.`, { cause })
        : new BackupTargetError('DAMAGED', `The backup is damaged: ${name} cannot be decrypted.`, { cause });
    }
  }
}
