import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Statement } from './statement.ts';

type Cell = string | number | Uint8Array | null;
/** Rows, the SQLSTATE of an error or a warning, another command tag, or the end of the connection. */
export type Reply = readonly (readonly Cell[])[] | { error: string } | { warning: string } | { tag: string } | 'cut';
/** A whole statement, or a part of its text. */
type Pattern = Statement | string;
type Replier = Reply | ((values: readonly string[]) => Reply);

export const PROCESS_ID = 7;

/**
 * Speaks the protocol of PostgreSQL, but runs no SQL: a statement gets the reply that a test has named, or no rows. So it shows what the
 * adapter sends, and what it makes of replies. Whether the SQL is right is tested on real databases, in test/conformance.
 */
export class ScriptedServer {
  /** `name` is empty unless the statement was prepared. Binary values are read as Latin-1. */
  readonly heard: { readonly name: string; readonly text: string; readonly values: readonly string[] }[] = [];
  readonly sockets = new Set<Socket>();
  /** Sessions that have not ended with a `Terminate` message. */
  unterminated = 0;
  readonly #rules: { readonly pattern: Pattern; readonly replies: Replier[] }[] = [];

  /** Listens until the running test ends, and returns the port. */
  async listen(): Promise<number> {
    const server = createServer({ noDelay: true }, (socket) => this.#serve(socket)).listen(0, '127.0.0.1');
    onTestFinished(() => {
      server.close();
      for (const socket of this.sockets) socket.destroy();
    });
    await once(server, 'listening');
    return (server.address() as AddressInfo).port;
  }

  /** Gives these replies in turn, and then repeats the last. A later rule wins. */
  on(pattern: Pattern, ...replies: Replier[]): this {
    this.#rules.unshift({ pattern, replies });
    return this;
  }

  /** The values of each such statement so far. */
  got(pattern: Pattern): (readonly string[])[] {
    return this.heard.filter(({ text }) => matches(pattern, text)).map(({ values }) => values);
  }

  #serve(socket: Socket): void {
    this.sockets.add(socket);
    socket.on('error', () => {}).on('close', () => this.sockets.delete(socket));
    const take = this.#session(socket);
    // Only the first message has no letter for its type, so it gets one here.
    let unread = Buffer.from('^');
    socket.on('data', (bytes: Buffer) => {
      unread = Buffer.concat([unread, bytes]);
      socket.cork();
      while (socket.writable && unread.length >= 5 && unread.length > unread.readInt32BE(1)) {
        const end = 1 + unread.readInt32BE(1);
        take(unread.toString('latin1', 0, 1), unread.subarray(5, end));
        unread = unread.subarray(end);
      }
      socket.uncork();
    });
  }

  /** https://www.postgresql.org/docs/current/protocol-message-formats.html */
  #session(socket: Socket): (type: string, body: Buffer) => void {
    const prepared = new Map<string, string>();
    let hasFailed = false;
    const send = (type: string, body: string) => socket.write(type + int32(4 + body.length) + body, 'latin1');
    const run = (name: string, text: string, values: readonly string[]): void => {
      if (hasFailed) return;
      this.heard.push({ name, text, values });
      const reply = this.#replyTo(text, values);
      hasFailed = reply === 'cut' || 'error' in reply;
      if (reply === 'cut') socket.end();
      else for (const [type, body] of messagesOf(text, reply)) send(type, body);
    };
    return (type, body) => {
      const [first = '', second = ''] = body.toString('latin1').split('\0', 2);
      if (type === '^') {
        this.unterminated += 1;
        send('R', int32(0));
        send('K', int32(PROCESS_ID) + int32(0));
      }
      if (type === 'X') this.unterminated -= 1;
      if (type === 'P') prepared.set(first, second);
      if (type === 'B') run(second, prepared.get(second) ?? '', valuesIn(body.subarray(second.length + 2)));
      if (type === 'Q') for (const text of first.split('; ')) run('', text, []);
      if (!'^QS'.includes(type)) return;
      hasFailed = false;
      send('Z', 'I');
    };
  }

  #replyTo(text: string, values: readonly string[]): Reply {
    const replies = this.#rules.find(({ pattern }) => matches(pattern, text))?.replies ?? [];
    const reply = (replies.length > 1 ? replies.shift() : replies[0]) ?? [];
    return typeof reply === 'function' ? reply(values) : reply;
  }
}

function matches(pattern: Pattern, text: string): boolean {
  return typeof pattern === 'string' ? text.includes(pattern) : text === pattern.text;
}

function* messagesOf(text: string, reply: Exclude<Reply, 'cut'>): Generator<[type: string, body: string]> {
  if ('error' in reply) return yield ['E', `C${reply.error}\0Mscripted\0\0`];
  if ('warning' in reply) yield ['N', `C${reply.warning}\0Mscripted\0\0`];
  if ('length' in reply) {
    // The adapter reads a column by its name only if there is no other.
    const column = (/ AS (\w+)$/.exec(text) ?? /^SELECT (\w+)/.exec(text))?.[1];
    const count = reply[0]?.length ?? 1;
    yield ['T', int16(count) + `${column}${'\0'.repeat(19)}`.repeat(count)];
    for (const cells of reply) yield ['D', int16(cells.length) + cells.map(cellOf).join('')];
  }
  yield ['C', `${'tag' in reply ? reply.tag : text.split(' ')[0]}\0`];
}

function cellOf(cell: Cell): string {
  if (cell === null) return int32(-1);
  const text = typeof cell === 'object' ? `\\x${Buffer.from(cell).toString('hex')}` : String(cell);
  return int32(text.length) + text;
}

/** Reads a `Bind` message from its list of formats on. */
function valuesIn(body: Buffer): readonly string[] {
  let at = 4 + 2 * body.readInt16BE(0);
  return Array.from({ length: body.readInt16BE(at - 2) }, () => {
    const from = at + 4;
    at = from + body.readInt32BE(at);
    return body.toString('latin1', from, at);
  });
}

const int16 = (value: number) => String.fromCharCode((value >> 8) & 0xff, value & 0xff);
const int32 = (value: number) => int16(value >> 16) + int16(value);
