import type { Coroutine } from '@meridian/core/base/coroutine';
import type { Client } from '../client.ts';
import { ReplyOutput } from '../protocol/output.ts';
import { encodeList, isList, type RedisError, type Reply, rejection, type SingleReply } from '../protocol/replies.ts';

/**
 * Counts the bytes of one Redis reply while it is assembled, for the reply size limit and for the memory limit across
 * all connections.
 */
export class ReplySizeTracker {
  readonly #client: Client;
  #bytes = 0;
  #rejection: RedisError | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Set once the reply has become too long. */
  get rejection(): RedisError | undefined {
    return this.#rejection;
  }

  /** @throws RedisError if the reply would become too long */
  readonly addBytes = (bytes: number): void => {
    const { replyBytesMax } = this.#client.frontEnd.limits;
    if (this.#bytes + bytes > replyBytesMax)
      this.#rejection ??= rejection(
        'VALUE_TOO_LARGE',
        `A reply may have at most ${replyBytesMax} bytes. Ask for fewer values at once.`,
      );
    if (this.#rejection) throw this.#rejection;
    this.#bytes += bytes;
    this.#client.budget.addAssemblingBytes(bytes);
  };

  /** Must be called once the reply is handed on or abandoned. */
  release(): void {
    this.#client.budget.addAssemblingBytes(-this.#bytes);
    this.#bytes = 0;
  }
}

/**
 * Encodes a list, which then takes no more memory than its bytes.
 * @throws RedisError if it is too long
 */
export function* encodeListReply(client: Client, reply: Reply): Coroutine<SingleReply> {
  if (!isList(reply)) return reply;
  const [output, gathering] = [new ReplyOutput(), new ReplySizeTracker(client)];
  try {
    yield* encodeList(reply, client.protocol, output, gathering.addBytes);
    return output;
  } finally {
    gathering.release();
  }
}
