import { type BackupObject, type BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import { decryptAge, encryptAge, isAge, isPublicKey } from './age-file.ts';
import { compressObject, expandObject } from './object-coding.ts';

export interface PackingKeys {
  /** Objects are encrypted for its owner. `undefined`: they are not encrypted. */
  readonly publicKey?: string | undefined;
  /** The secret key, to read encrypted objects. */
  readonly identity?: string | undefined;
}

/** Compresses objects before they go to the target, and encrypts them. `age -d -i KEY OBJECT | zstd -d` undoes both. */
export class PackedTarget implements BackupTarget {
  readonly #target: BackupTarget;
  readonly #keys: PackingKeys;

  /** @throws BackupTargetError for a public key that is none */
  constructor(target: BackupTarget, keys: PackingKeys) {
    if (keys.publicKey !== undefined && !isPublicKey(keys.publicKey))
      throw new BackupTargetError(
        'INVALID',
        'The public key is wrong. It begins with age1, and "meridian backup key" prints it.',
      );
    this.#target = target;
    this.#keys = keys;
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const { publicKey } = this.#keys;
    const compressed = await compressObject(bytes);
    await this.#target.write(name, publicKey === undefined ? compressed : await encryptAge(compressed, publicKey));
  }

  async read(name: string): Promise<Uint8Array> {
    const bytes = await this.#target.read(name);
    const compressed = isAge(bytes) ? await this.#decrypt(name, bytes) : bytes;
    const content = expandObject(compressed);
    if (!content) throw new BackupTargetError('DAMAGED', `The backup is damaged: ${name} cannot be read.`);
    return content;
  }

  async #decrypt(name: string, bytes: Uint8Array): Promise<Uint8Array> {
    const { identity } = this.#keys;
    if (identity === undefined)
      throw new BackupTargetError(
        'LOCKED',
        'The backup is encrypted. Name the file with its secret key: --key-file FILE.',
      );
    try {
      return await decryptAge(bytes, identity);
    } catch (cause) {
      const isOtherKey = /identit/i.test((cause as Error).message);
      throw isOtherKey
        ? new BackupTargetError('LOCKED', 'The backup was encrypted for another key.', { cause })
        : new BackupTargetError('DAMAGED', `The backup is damaged: ${name} cannot be decrypted.`, { cause });
    }
  }

  has(name: string): Promise<boolean> {
    return this.#target.has(name);
  }

  list(prefix: string): AsyncIterable<BackupObject> {
    return this.#target.list(prefix);
  }

  remove(name: string): Promise<void> {
    return this.#target.remove(name);
  }
}
