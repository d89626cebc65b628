/** How the chunks of one import or restore are sent. */
export interface ChunkSender<Chunk> {
  /** Writes one chunk, with all its retries. If this fails, no further chunk is started. */
  send(chunk: Chunk): Promise<void>;
  /** How many chunks may be in flight. Called before each chunk, so a sender can slow down midway. */
  inFlightMax(): number;
  /** Whether this chunk must be written after one of the chunks in flight. If so, it waits for all of them. */
  mustFollow(chunk: Chunk, inFlight: readonly Chunk[]): boolean;
}

/** The first failure of a chunk, and the chunks that were taken from the source but not written. */
export interface SendFailure<Chunk> {
  readonly error: unknown;
  readonly unwritten: readonly Chunk[];
}

/**
 * Sends several chunks concurrently, until all are written or one has failed. No request is in flight when this
 * returns. After a failure, `chunks` stays open so that the caller can save the rest.
 */
export async function sendChunks<Chunk>(
  chunks: AsyncIterator<Chunk, void, void>,
  sender: ChunkSender<Chunk>,
): Promise<SendFailure<Chunk> | undefined> {
  const inFlight = new Map<Promise<void>, Chunk>();
  const unwritten: Chunk[] = [];
  let firstFailure: { readonly error: unknown } | undefined;
  const start = (chunk: Chunk): void => {
    const request: Promise<void> = sender
      .send(chunk)
      .catch((error: unknown) => {
        firstFailure ??= { error };
        unwritten.push(chunk);
      })
      .finally(() => inFlight.delete(request));
    inFlight.set(request, chunk);
  };
  try {
    // Not a `for await` loop, because that would close `chunks` at the `break`.
    for (let next = await chunks.next(); !next.done; next = await chunks.next()) {
      const chunk = next.value;
      if (sender.mustFollow(chunk, [...inFlight.values()])) await Promise.all(inFlight.keys());
      while (inFlight.size >= sender.inFlightMax()) await Promise.race(inFlight.keys());
      if (firstFailure) {
        unwritten.push(chunk);
        break;
      }
      start(chunk);
    }
  } finally {
    await Promise.all(inFlight.keys());
  }
  return firstFailure && { error: firstFailure.error, unwritten };
}
