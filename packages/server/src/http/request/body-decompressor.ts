import type { IncomingMessage } from 'node:http';
import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { Coding, Compressor, DecompressedUpload } from '../../ports/compressor.ts';
import type { RequestBodyBudget } from '../connection/client-memory.ts';
import { connectionLostError } from '../connection/read-body.ts';

/** A body that decompresses to at most this size does not wait for larger bodies. */
const SMALL_BODY_BYTES_MAX = 256 * 1024;

/**
 * Decompresses request bodies, and counts the decompressed size toward the memory budget for bodies. That size is
 * unknown in advance, so large bodies are decompressed one at a time, up to their client's share of the budget.
 */
export class BodyDecompressor {
  readonly #compressor: Compressor;
  readonly #bodyBudget: RequestBodyBudget;
  #queueTail: Promise<unknown> = Promise.resolve();

  constructor(compressor: Compressor, bodyBudget: RequestBodyBudget) {
    this.#compressor = compressor;
    this.#bodyBudget = bodyBudget;
  }

  /** @throws VALUE_TOO_LARGE, INVALID_BODY, RATE_LIMITED */
  async decompress(request: IncomingMessage, bytes: Buffer, coding: Coding, bytesMax: number): Promise<Buffer> {
    const [bodyBudget, compressor] = [this.#bodyBudget, this.#compressor];
    const admitContent = (content: DecompressedUpload): Buffer => {
      // Instead of bytes, `decompressUpload` returns a string that names the problem, such as 'too-large'.
      if (typeof content === 'string') throw decompressionError(content, coding, bytesMax);
      bodyBudget.admit(request, content.length);
      return Buffer.from(content.buffer, content.byteOffset, content.length);
    };
    bodyBudget.admit(request, bytes.length);
    if (bytes.length <= SMALL_BODY_BYTES_MAX) {
      const shortContent = await compressor.decompressUpload(bytes, coding, Math.min(bytesMax, SMALL_BODY_BYTES_MAX));
      if (shortContent !== 'too-large') return admitContent(shortContent);
    }
    const decompression = this.#queueTail.then(async () => {
      if (request.socket.destroyed) throw connectionLostError();
      const roomBytes = Math.max(1, Math.min(bytesMax, bodyBudget.bytesAllowedFor(request)));
      const content = await compressor.decompressUpload(bytes, coding, roomBytes);
      if (content === 'too-large' && roomBytes < bytesMax) throw bodyBudget.budgetExceededError();
      return admitContent(content);
    });
    // Discard the result, which would otherwise stay in memory until the next large body.
    this.#queueTail = decompression.then(ignore, ignore);
    return decompression;
  }
}

function ignore(): void {}

function decompressionError(
  problem: Extract<DecompressedUpload, string>,
  coding: Coding,
  bytesMax: number,
): MeridianError {
  if (problem === 'too-large')
    return new MeridianError(
      'VALUE_TOO_LARGE',
      `The body has more than ${bytesMax} bytes after decompression, which is the limit. Send less data.`,
      {
        bytesMax,
      },
    );
  return invalidBody(
    `The body is corrupt, or not compressed with ${coding}, as its "Content-Encoding" says. Compress it again, or send it uncompressed without that header.`,
  );
}
