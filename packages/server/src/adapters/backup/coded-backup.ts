import { type Backup, type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import { decryptAge, decrypterOf, encryptAge, isAge, isPublicKey } from './age-file.ts';
import { compressObject, expandObject } from './object-coding.ts';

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
    return publicKey === undefined ? compressed : encryptAge(compressed, publicKey);
  }

  async decode(name: string, stored: Uint8Array): Promise<Uint8Array> {
    const content = expandObject(isAge(stored) ? await this.#decrypt(name, stored) : stored);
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
      return await decryptAge(bytes, this.#decrypter);
    } catch (cause) {
      const isOtherKey = /identit/i.test((cause as Error).message);
      throw isOtherKey
        ? new BackupTargetError('LOCKED', `The backup was encrypted for another key, at least ${name}.`, { cause })
        : new BackupTargetError('DAMAGED', `The backup is damaged: ${name} cannot be decrypted.`, { cause });
    }
  }
}
