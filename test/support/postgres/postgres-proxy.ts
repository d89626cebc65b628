import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { BEGIN, COMMIT } from '@meridian/server/adapters/postgres/statements';

/**
 * The fault of the next commit:
 * - `request lost`: the connection breaks before the server gets the commit
 * - `answer lost`: the server commits, and the connection breaks before the client gets the response
 * - `away after it`: like `answer lost`, and no new connection is accepted until `accept`
 * - `frozen`: the connection stays open, but passes nothing in either direction
 * - an SQLSTATE: the server rolls back, and the client gets this error
 */
export type CommitFault = 'request lost' | 'answer lost' | 'away after it' | 'frozen' | { readonly sqlState: string };

/** Changes a message on its way to the server. `undefined` breaks the connection instead. */
export type Rewrite = (message: Buffer) => Buffer | undefined;

/** A proxy in front of a PostgreSQL server. It parses the messages, so that it can break a connection at a commit. */
export class PostgresProxy {
  readonly port: number;
  /** Where new connections go. */
  serverPort: number;
  readonly #server: Server;
  readonly #links = new Set<Link>();
  #isRejecting = false;
  #next: CommitFault[] = [];

  private constructor(server: Server, port: number, serverPort: number, rewrite: Rewrite) {
    this.#server = server;
    this.port = port;
    this.serverPort = serverPort;
    server.on('connection', (client: Socket) => this.#take(client, rewrite));
  }

  static async start(serverPort: number, rewrite: Rewrite = (message) => message): Promise<PostgresProxy> {
    const server = createServer();
    server.listen({ host: '127.0.0.1', port: 0 });
    await once(server, 'listening');
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('The proxy has no port.');
    return new PostgresProxy(server, address.port, serverPort, rewrite);
  }

  /** Applies one fault to each of the next commits, on any connection. */
  onNextCommit(...faults: CommitFault[]): void {
    this.#next.push(...faults);
  }

  /** The number of faults that have not happened yet. */
  get pending(): number {
    return this.#next.length;
  }

  /** Breaks all connections, and refuses new ones until `accept`. */
  reject(): void {
    this.rejectNew();
    this.cut();
  }

  /** Refuses new connections until `accept`, and keeps existing ones. */
  rejectNew(): void {
    this.#isRejecting = true;
  }

  accept(): void {
    this.#isRejecting = false;
  }

  cut(): void {
    for (const link of this.#links) link.cut();
  }

  /** Keeps the existing connections open, but passes nothing, not even that one end has closed. */
  freeze(): void {
    for (const link of this.#links) link.freeze();
  }

  /** After the next transaction begins, its connection reads nothing more from the server. */
  stopReadingAtNextBegin(): void {
    for (const link of this.#links) link.stopsReadingAtBegin = true;
  }

  async close(): Promise<void> {
    this.reject();
    this.#server.close();
    await once(this.#server, 'close');
  }

  #take(client: Socket, rewrite: Rewrite): void {
    if (this.#isRejecting) {
      client.destroy();
      return;
    }
    const link = new Link(
      client,
      connect({ host: '127.0.0.1', port: this.serverPort }),
      () => this.#next.shift(),
      () => this.reject(),
    );
    link.rewrite = rewrite;
    this.#links.add(link);
    link.onEnd(() => this.#links.delete(link));
  }
}

const BIND = 'B'.charCodeAt(0);
const COMMAND_COMPLETE = 'C'.charCodeAt(0);

class Link {
  stopsReadingAtBegin = false;
  rewrite: Rewrite = (message) => message;
  readonly #client: Socket;
  readonly #server: Socket;
  readonly #nextFault: () => CommitFault | undefined;
  readonly #reject: () => void;
  readonly #fromClient = new Messages(true);
  readonly #fromServer = new Messages(false);
  #fault: CommitFault | undefined;
  #isFrozen = false;
  #hasStoppedReading = false;

  constructor(client: Socket, server: Socket, nextFault: () => CommitFault | undefined, reject: () => void) {
    this.#client = client;
    this.#server = server;
    this.#nextFault = nextFault;
    this.#reject = reject;
    client.setNoDelay(true);
    server.setNoDelay(true);
    client.on('data', (chunk: Buffer) => {
      for (const message of this.#fromClient.take(chunk)) this.#toServer(message);
    });
    server.on('data', (chunk: Buffer) => {
      for (const message of this.#fromServer.take(chunk)) this.#toClient(message);
    });
    for (const socket of [client, server]) {
      socket.on('error', () => undefined);
      // A frozen process closes no connection, so the server must not notice that its client is gone.
      socket.on('close', () => this.#isFrozen || this.#hasStoppedReading || this.cut());
    }
  }

  /**
   * Calls the listener when both ends are closed. If the server closes a frozen connection, the client notices only
   * after `cut`.
   */
  onEnd(listener: () => void): void {
    const sockets = [this.#client, this.#server];
    for (const socket of sockets) socket.on('close', () => sockets.every(({ closed }) => closed) && listener());
  }

  freeze(): void {
    this.#isFrozen = true;
    for (const socket of [this.#client, this.#server]) socket.pause();
  }

  cut(): void {
    this.#client.destroy();
    this.#server.destroy();
  }

  #toServer(message: Buffer): void {
    if (this.#isFrozen || this.#server.destroyed) return;
    if (this.stopsReadingAtBegin && isBind(message, BEGIN.name)) this.#stopReading();
    if (isBind(message, COMMIT.name) || message.equals(unnamedParse(COMMIT.text))) {
      this.#fault = this.#nextFault();
      if (this.#fault === 'request lost') this.cut();
      if (this.#fault === 'frozen') this.#isFrozen = true;
      if (this.#fault === 'request lost' || this.#fault === 'frozen') return;
      if (typeof this.#fault === 'object') message = unnamed('ROLLBACK');
    }
    const rewritten = this.rewrite(message);
    if (rewritten) this.#server.write(rewritten);
    else this.cut();
  }

  #stopReading(): void {
    this.#server.pause();
    this.#hasStoppedReading = true;
  }

  #toClient(message: Buffer): void {
    if (this.#isFrozen || this.#client.destroyed) return;
    if (this.#fault !== undefined && message[0] === COMMAND_COMPLETE) {
      const tag = message.toString('latin1', 5, message.length - 1);
      if (this.#fault === 'away after it' && tag === 'COMMIT') {
        this.#reject();
        return;
      }
      if (this.#fault === 'answer lost' && tag === 'COMMIT') {
        this.cut();
        return;
      }
      if (typeof this.#fault === 'object' && tag === 'ROLLBACK') {
        message = errorResponse(this.#fault.sqlState);
        this.#fault = undefined;
      }
    }
    this.#client.write(message);
  }
}

/**
 * Whether the message runs this prepared statement. Its body begins with an empty portal name and the name of the
 * statement.
 */
function isBind(message: Buffer, statement: string): boolean {
  return message[0] === BIND && message.toString('latin1', 5, 7 + statement.length) === `\0${statement}\0`;
}

/** A command to send instead of a prepared statement without parameters. */
function unnamed(text: string): Buffer {
  return Buffer.concat([unnamedParse(text), typed('B', Buffer.alloc(8))]);
}

function unnamedParse(text: string): Buffer {
  return typed('P', Buffer.from(`\0${text}\0\0\0`));
}

function errorResponse(sqlState: string): Buffer {
  return typed('E', Buffer.from(`SERROR\0C${sqlState}\0Mraised by a test\0\0`));
}

export function typed(type: string, body: Buffer): Buffer {
  const message = Buffer.alloc(5 + body.length);
  message.write(type, 0, 'latin1');
  message.writeInt32BE(4 + body.length, 1);
  body.copy(message, 5);
  return message;
}

/** Splits a stream of bytes into messages. The first message of a client has no type before its length. */
class Messages {
  /** The chunks of an incomplete message. They are joined only once, not with each new chunk. */
  #chunks: Buffer[] = [];
  #bytes = 0;
  #needed = 0;
  #typeBytes: number;

  constructor(isClient: boolean) {
    this.#typeBytes = isClient ? 0 : 1;
  }

  take(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#needed) return [];
    const bytes = Buffer.concat(this.#chunks);
    const messages: Buffer[] = [];
    let at = 0;
    for (let end = this.#endOf(bytes, at); end <= bytes.length; end = this.#endOf(bytes, at)) {
      messages.push(bytes.subarray(at, end));
      at = end;
      this.#typeBytes = 1;
    }
    this.#needed = this.#endOf(bytes, at) - at;
    this.#chunks = [bytes.subarray(at)];
    this.#bytes = bytes.length - at;
    return messages;
  }

  /** The end of the message that begins at `at`. If its length has not arrived yet, the end of the length field. */
  #endOf(bytes: Buffer, at: number): number {
    const head = at + this.#typeBytes + 4;
    return head > bytes.length ? head : at + this.#typeBytes + bytes.readInt32BE(at + this.#typeBytes);
  }
}
