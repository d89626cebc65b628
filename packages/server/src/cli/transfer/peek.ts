// Lets `meridian import` look at the first bytes of its input without consuming them.

export interface PeekedInput {
  /** The first `size` bytes, or fewer if the stream is shorter. */
  readonly head: Buffer;
  /** The whole stream, including the head. Can be read only once. */
  readonly bytes: AsyncIterable<Uint8Array>;
}

export async function peek(stream: AsyncIterable<Uint8Array>, size: number): Promise<PeekedInput> {
  const iterator = stream[Symbol.asyncIterator]();
  const pieces: Uint8Array[] = [];
  let bufferedBytes = 0;
  while (bufferedBytes < size) {
    const { value, done } = await iterator.next();
    if (done) break;
    pieces.push(value);
    bufferedBytes += value.length;
  }
  return { head: Buffer.concat(pieces, Math.min(size, bufferedBytes)), bytes: concatenate(pieces, iterator) };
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
