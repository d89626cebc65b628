import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { eventually } from '../../support/eventually.ts';
import { encodeCommand, RespClient } from '../../support/redis/resp-client.ts';
import { condaProgram } from '../../support/system-packages.ts';
import { type Figure, figure } from '../figure.ts';
import { freeBasePort } from '../ports.ts';
import { startNode } from '../servers.ts';
import { interleave, median } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import type { Part } from './part.ts';

const SUBSCRIBERS = 100;
const BODY = 'x'.repeat(100);
const PUBLISH = encodeCommand(['PUBLISH', 'news', BODY]);
const RESPONSE_BYTES_MAX = `:${SUBSCRIBERS}\r\n`.length;
/** Replies to a subscriber have the form of commands. */
const MESSAGE_BYTES = encodeCommand(['message', 'news', BODY]).length;
const CONFIRMATION_BYTES = '*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n'.length;

const LOADS = [
  { publishers: 1, depth: 1, messages: 2_000 },
  { publishers: 50, depth: 1, messages: 20_000 },
  { publishers: 50, depth: 16, messages: 48_000 },
] as const;
type Load = (typeof LOADS)[number];

/** Compares how fast messages reach 100 subscribers of one node, with Valkey. */
export const redisChannelsPart: Part = async ({ session, options, say }) => {
  const own = await freeBasePort(2);
  const other = own + 1;
  const settings = ['--port', `${other}`, '--bind', '127.0.0.1', '--dir', session.directory, '--save', ''];
  const valkey = session.start(condaProgram('valkey-server', 'valkey-server'), settings, { stdio: 'ignore' });
  const node = await startNode(session, undefined, ['--redis-listen', `127.0.0.1:${own}`]);
  try {
    await eventually(async () => (await new RespClient(other).send('QUIT')) === '+OK', { what: 'Valkey' });
    const figures: Figure[] = [];
    for (const load of LOADS) {
      const what = `Redis PUBLISH to ${SUBSCRIBERS} subscribers, from ${load.publishers}, ${load.depth} at a time`;
      say(what);
      const sides = { meridian: () => rateOf(own, load), beside: () => rateOf(other, load) };
      await warmUp({ options, say }, ...Object.values(sides));
      const { meridian, beside } = await interleave(options.rounds, sides);
      figures.push(
        figure({
          part: 'redis-channels',
          what,
          unit: 'requests/s',
          measured: median(meridian),
          beside: { what: 'Valkey', value: median(beside) },
          target: { atLeast: 0.5 },
        }),
      );
    }
    return figures;
  } finally {
    await Promise.all([node.stop(), session.stop(valkey)]);
  }
};

/** The messages per second, until every subscriber has all. */
async function rateOf(port: number, { publishers, depth, messages }: Load): Promise<number> {
  const subscribers = Array.from({ length: SUBSCRIBERS }, () => new Counter(port));
  const senders = Array.from({ length: publishers }, () => new Counter(port));
  const all = [...subscribers, ...senders];
  try {
    await Promise.all(all.map(({ socket }) => once(socket, 'connect')));
    await Promise.all(subscribers.map((one) => one.ask(encodeCommand(['SUBSCRIBE', 'news']), CONFIRMATION_BYTES)));
    const startedAtMs = performance.now();
    const send = async (sender: Counter): Promise<void> => {
      for (let left = messages / publishers; left > 0; left -= depth)
        await sender.ask(PUBLISH.repeat(depth), depth * RESPONSE_BYTES_MAX);
    };
    await Promise.all([...subscribers.map((one) => one.receive(messages * MESSAGE_BYTES)), ...senders.map(send)]);
    return (1_000 * messages) / (performance.now() - startedAtMs);
  } finally {
    await Promise.all(all.map(async ({ socket }) => socket.destroyed || once(socket.end(), 'close')));
  }
}

const SCRATCH = Buffer.alloc(256 * 1024);

/** A client that only counts bytes, so that it takes little from the server on the same machine. */
class Counter {
  readonly socket: Socket;
  #missingBytes = 0;
  #waiting: { readonly resolve: () => void; readonly reject: (error: Error) => void } | undefined;

  constructor(port: number) {
    const callback = (bytes: number): boolean => {
      this.#missingBytes -= bytes;
      if (this.#missingBytes === 0) this.#waiting?.resolve();
      if (this.#missingBytes < 0) this.#waiting?.reject(new Error(`unexpected: ${SCRATCH.toString('latin1', 0, 200)}`));
      return true;
    };
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true, onread: { buffer: SCRATCH, callback } });
    this.socket.on('error', (error) => this.#waiting?.reject(error));
    this.socket.on('close', () => this.#waiting?.reject(new Error('The server has closed a connection.')));
  }

  receive(bytes: number): Promise<void> {
    this.#missingBytes += bytes;
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
    });
  }

  ask(command: string, resultBytes: number): Promise<void> {
    this.socket.write(command, 'latin1');
    return this.receive(resultBytes);
  }
}
