// A backup target that stores objects in an S3 bucket.

import { createHash } from 'node:crypto';
import { setImmediate as yieldToOthers } from 'node:timers/promises';
import type { BackupObject, BackupTarget, BackupTargetError } from '../../ports/backup-target.ts';
import { checkObjectName, isObjectName } from './object-name.ts';
import { S3Bucket, type S3Location } from './s3-bucket.ts';

/** Hashing more at once would delay live requests by several milliseconds. */
const HASHED_AT_ONCE_BYTES = 256 * 1024;

export class S3Target implements BackupTarget {
  readonly #prefix: string;
  readonly #bucket: S3Bucket;
  #canWriteConditionally = true;

  constructor(location: S3Location) {
    this.#prefix = location.prefix;
    this.#bucket = new S3Bucket(location);
  }

  /** Checks that the bucket can be read. @throws BackupTargetError */
  async check(): Promise<void> {
    await this.#page({ 'max-keys': '1' });
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    checkObjectName(name);
    const [sha256, md5] = [createHash('sha256'), createHash('md5')];
    for (let at = 0; at < bytes.length; at += HASHED_AT_ONCE_BYTES) {
      const piece = bytes.subarray(at, at + HASHED_AT_ONCE_BYTES);
      for (const hash of [sha256, md5]) hash.update(piece);
      await yieldToOthers();
    }
    // Some servers check only the SHA-256 header, others only the MD5 header.
    const headers = { 'x-amz-content-sha256': sha256.digest('hex'), 'content-md5': md5.digest('base64') };
    const request = { method: 'PUT', name, headers, body: bytes } as const;
    if (this.#canWriteConditionally) {
      const { status } = await this.#bucket.send(
        { ...request, headers: { ...headers, 'if-none-match': '*' } },
        // Storage without conditional writes sends this code with status 400 or 501. A proxy may send 501 without a code.
        [412, 501, 'NotImplemented'],
      );
      if (status < 300 || status === 412) return;
      this.#canWriteConditionally = false;
    }
    await this.#bucket.send(request);
  }

  async read(name: string): Promise<Uint8Array> {
    checkObjectName(name);
    return (await this.#bucket.send({ method: 'GET', name })).bytes;
  }

  async has(name: string): Promise<boolean> {
    checkObjectName(name);
    return (await this.#bucket.send({ method: 'HEAD', name }, [404])).status !== 404;
  }

  /** Collects and sorts all names first, because SeaweedFS and some AWS buckets list them in a different order. */
  async *list(prefix: string): AsyncGenerator<BackupObject> {
    const objects: BackupObject[] = [];
    let token: string | undefined;
    do {
      const page = await this.#page({ prefix, ...(token === undefined ? {} : { 'continuation-token': token }) });
      for (const [, item = ''] of page.matchAll(/<Contents>(.*?)<\/Contents>/gs)) {
        const name = textOf(item, 'Key')?.slice(this.#prefix.length) ?? '';
        if (isObjectName(name)) objects.push({ name, bytes: Number(textOf(item, 'Size')) });
      }
      const isTruncated = textOf(page, 'IsTruncated') === 'true';
      const next = isTruncated ? textOf(page, 'NextContinuationToken') : undefined;
      if (isTruncated && (!next || next === token)) throw this.#bucket.notS3Error();
      token = next;
    } while (token !== undefined);
    yield* objects.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async remove(name: string): Promise<void> {
    checkObjectName(name);
    await this.#bucket.send({ method: 'DELETE', name }).catch((error: BackupTargetError) => {
      if (error.problem !== 'NOT_FOUND') throw error;
    });
  }

  async #page({ prefix = '', ...query }: Readonly<Record<string, string>>): Promise<string> {
    const fullPrefix = this.#prefix + prefix;
    const { bytes } = await this.#bucket.send({
      method: 'GET',
      query: { 'list-type': '2', prefix: fullPrefix, ...query },
    });
    const page = bytes.toString();
    if (!page.includes('<ListBucketResult')) throw this.#bucket.notS3Error();
    return page;
  }
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** The text of the first element with this name. */
function textOf(xml: string, element: string): string | undefined {
  const text = new RegExp(`<${element}>([^<]*)</${element}>`).exec(xml)?.[1];
  return text?.replace(/&(?:#x([\da-f]+)|#(\d+)|(\w+));/gi, (entity, hex?: string, decimal?: string, name = '') =>
    hex || decimal
      ? String.fromCodePoint(hex ? Number.parseInt(hex, 16) : Number(decimal))
      : (ENTITIES[name] ?? entity),
  );
}
