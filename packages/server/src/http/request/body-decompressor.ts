import type { IncomingMessage } from 'node:http';
import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { Coding, Compressor, Expanded } from '../../ports/compressor.ts';
import type { ArrivingBodies } from '../connection/client-memory.ts';
import { connectionLost } from '../connection/read-body.ts';

/** A body with at most so much content does not wait for larger ones. */
const SHORT_BYTES = 256 * 1024;

/**
 * Unpacks the bodies of requests, and counts their content for the limit on bodies. Nobody knows its size before, so large ones are decompressed
 * one at a time, and only as far as their clients have room.
 */
export class BodyDecompressor {
  readonly #compressor: Compressor;
  readonly #bodies: ArrivingBodies;
  #last: Promise<unknown> = Promise.resolve();

  constructor(compressor: Compressor, bodies: ArrivingBodies) {
    this.#compressor = compressor;
    this.#bodies = bodies;
  }

  /** @throws VALUE_TOO_LARGE, INVALID_BODY, RATE_LIMITED */
  async contentOf(request: IncomingMessage, bytes: Buffer, coding: Coding, bytesMax: number): Promise<Buffer> {
    const [bodies, compressor] = [this.#bodies, this.#compressor];
    const counted = (content: Expanded): Buffer => {
      if (typeof content === 'string') throw rejectionOf(content, coding, bytesMax);
      bodies.admit(request, content.length);
      return Buffer.from(content.buffer, content.byteOffset, content.length);
    };
    bodies.admit(request, bytes.length);
    if (bytes.length <= SHORT_BYTES) {
      const short = await compressor.expand(bytes, coding, Math.min(bytesMax, SHORT_BYTES));
      if (short !== 'too-large') return counted(short);
    }
    const expanding = this.#last.then(async () => {
      if (request.socket.destroyed) throw connectionLost();
      const roomBytes = Math.max(1, Math.min(bytesMax, bodies.roomFor(request)));
      const content = await compressor.expand(bytes, coding, roomBytes);
      if (content === 'too-large' && roomBytes < bytesMax) throw bodies.rejection();
      return counted(content);
    });
    // Without its result, which would stay in memory until the next large body.
    this.#last = expanding.then(ignore, ignore);
    return expanding;
  }
}

function ignore(): void {}

function rejectionOf(problem: Extract<Expanded, string>, coding: Coding, bytesMax: number): MeridianError {
  if (problem === 'too-large')
    return new MeridianError('VALUE_TOO_LARGE', `The body has more than ${bytesMax} bytes after decompression.`, {
      bytesMax,
    });
  const form = coding === 'gzip' ? 'compressed with gzip' : 'one frame of zstd';
  return invalidBody(`The body is corrupt, or not ${form}, as its "Content-Encoding" says.`);
}
