// Lets `meridian import` look at the first bytes of its input without consuming them.

export interface PeekedInput {
  /** The first `size` bytes, or fewer if the stream is shorter. */
  readonly head: Buffer;
  /** True if `head` is the entire stream. */
  readonly isWholeStream: boolean;
  /** The whole stream, including the head. Can be read only once. */
  readonly bytes: AsyncIterable<Uint8Array>;
}

/**
 * Reads the start of a stream, to detect its format. Stops early if `isEnough` accepts a shorter head, to avoid
 * waiting for a slow pipe.
 */
export async function peek(
  stream: AsyncIterable<Uint8Array>,
  size: number,
  isEnough: (head: Buffer) => boolean,
): Promise<PeekedInput> {
  const iterator = stream[Symbol.asyncIterator]();
  const pieces: Uint8Array[] = [];
  let bufferedBytes = 0;
  let isAtEnd = false;
  while (bufferedBytes < size && !isAtEnd && !isEnough(Buffer.concat(pieces))) {
    const { value, done } = await iterator.next();
    if (done) isAtEnd = true;
    else {
      pieces.push(value);
      bufferedBytes += value.length;
    }
  }
  return {
    head: Buffer.concat(pieces).subarray(0, size),
    isWholeStream: isAtEnd && bufferedBytes <= size,
    bytes: concatenate(pieces, iterator),
  };
}

async function* concatenate(
  pieces: readonly Uint8Array[],
  rest: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* pieces;
    for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
  } finally {
    await rest.return?.();
  }
}
