import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** Errors are texts that begin with `-`, and words of the server begin with `+`. Maps and sets of RESP3 stay what they are, and its pushes begin with `>`. */
export type RespReply = string | number | bigint | null | RespReply[] | Map<RespReply, RespReply> | Set<RespReply>;

export const encodeCommand = (words: readonly string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

/** A Redis client that shows replies as they were sent. All texts have one character for each byte. */
export class RespClient {
  readonly socket: Socket;
  readonly closed: Promise<unknown>;
  #input = '';
  #at = 0;
  readonly #waiting: ((reply: RespReply) => void)[] = [];

  constructor(to: number | Socket) {
    this.socket = typeof to === 'number' ? connect({ host: '127.0.0.1', port: to, noDelay: true }) : to;
    this.socket.setEncoding('latin1').on('error', () => {});
    this.socket.on('data', (text: string) => {
      this.#input += text;
      this.#respond();
    });
    this.closed = once(this.socket, 'close').catch(() => undefined);
    void this.closed.then(() => {
      for (const resolve of this.#waiting.splice(0)) resolve('closed');
    });
  }

  /** A single text is split at its spaces. Resolves with `closed` if no reply comes. */
  send(command: string | readonly string[]): Promise<RespReply> {
    this.socket.write(encodeCommand(typeof command === 'string' ? command.split(' ') : command), 'latin1');
    return this.reply();
  }

  /** Sends all commands before the first reply comes. */
  pipeline(...commands: readonly (string | readonly string[])[]): Promise<RespReply[]> {
    this.socket.cork();
    const replies = commands.map((command) => this.send(command));
    this.socket.uncork();
    return Promise.all(replies);
  }

  /** The next reply. */
  reply(): Promise<RespReply> {
    if (this.socket.destroyed) return Promise.resolve('closed');
    const reply = new Promise<RespReply>((resolve) => this.#waiting.push(resolve));
    // A message may have come before anybody waited for it.
    this.#respond();
    return reply;
  }

  /** The next replies. */
  replies(count: number): Promise<RespReply[]> {
    return Promise.all(Array.from({ length: count }, () => this.reply()));
  }

  #respond(): void {
    for (this.#at = 0; this.#waiting.length > 0; this.#at = 0) {
      const reply = this.#read();
      if (reply === undefined) return;
      this.#input = this.#input.slice(this.#at);
      this.#waiting.shift()?.(reply);
    }
  }

  #read(): RespReply | undefined {
    const end = this.#input.indexOf('\r\n', this.#at);
    if (end < 0) return undefined;
    const line = this.#input.slice(this.#at, end);
    const [kind, number] = [line[0], Number(line.slice(1))];
    this.#at = end + 2;
    if (kind === ':') return Number.isSafeInteger(number) ? number : BigInt(line.slice(1));
    if (kind === '_' || line === '$-1' || line === '*-1') return null;
    if (kind === '$') {
      this.#at += number + 2;
      return this.#at > this.#input.length ? undefined : this.#input.slice(end + 2, end + 2 + number);
    }
    if (kind !== '*' && kind !== '%' && kind !== '~' && kind !== '>') return line;
    const items: RespReply[] = [];
    while (items.length < (kind === '%' ? 2 * number : number)) {
      const item = this.#read();
      if (item === undefined) return undefined;
      items.push(item);
    }
    if (kind === '>') return ['>', ...items];
    if (kind !== '%') return kind === '~' ? new Set(items) : items;
    return new Map(items.flatMap((item, at) => (at % 2 === 0 ? [[item, items[at + 1] ?? null] as const] : [])));
  }
}
