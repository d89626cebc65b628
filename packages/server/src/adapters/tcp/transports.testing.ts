import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { NodeName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { expect } from 'vitest';
import { Listener, realTime } from '../../../../../test/conformance/transport.ts';
import { KeptLog, SECRET, TcpNetwork } from '../../../../../test/conformance/transport-networks.ts';
import type { SpokenVersions, TransportHandler } from '../../ports/transport.ts';
import { deriveKey } from '../system/derive-key.ts';
import { systemRandom } from '../system/system-random.ts';
import { secretClientOptions } from '../tls/secret-tls.ts';
import { dialerHandshake, type HandshakeStep } from './handshake/handshake.ts';
import { NONCE_CHARS } from './handshake/handshake-frames.ts';
import { firstConnection } from './handshake/intents.testing.ts';
import type { TcpOptions, TcpTransport } from './tcp-transport.ts';

export const A = 'a' as NodeName;
export const B = 'b' as NodeName;
export const { until, pause } = realTime;

export function framed(payload: Uint8Array): Buffer {
  const header = Buffer.alloc(4);
  header.writeUInt32BE(payload.length);
  return Buffer.concat([header, payload]);
}

/** A socket that sends whatever a test wants. */
export class Stranger {
  readonly socket: Socket;
  readonly encryption: 'none' | 'secret';
  #chunks: Buffer[] = [];
  isClosed = false;

  constructor(port: number, encryption: 'none' | 'secret' = 'none') {
    const address = { host: '127.0.0.1', port };
    this.encryption = encryption;
    this.socket = encryption === 'none' ? connect(address) : connectTls({ ...address, ...secretClientOptions(SECRET) });
    this.socket.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk);
    });
    this.socket.on('error', () => {});
    this.socket.on('close', () => {
      this.isClosed = true;
    });
  }

  /** Reads the payload of the next frame. */
  async frame(): Promise<Uint8Array> {
    const received = () => Buffer.concat(this.#chunks);
    await until(() => received().length >= 4 && received().length >= 4 + received().readUInt32BE(0));
    const bytes = received();
    const end = 4 + bytes.readUInt32BE(0);
    const payload = Uint8Array.from(bytes.subarray(4, end));
    this.#chunks = [bytes.subarray(end)];
    return payload;
  }
}

export const VERSIONS = { oldest: PROTOCOL_VERSION_MIN, newest: PROTOCOL_VERSION };

/** Takes part in the handshake as node `a`, for a connection to `b`. Calls `beforeProof` before it proves itself. */
export async function lastStep(
  stranger: Stranger,
  versions: SpokenVersions = VERSIONS,
  beforeProof: () => void = () => {},
): Promise<HandshakeStep> {
  const handshake = dialerHandshake(
    {
      versions,
      cluster: 'test',
      node: A,
      key: deriveKey(SECRET, 'peer handshake'),
      nonce: systemRandom.id(NONCE_CHARS),
      certificateMode: 'off',
      encryption: stranger.encryption,
      isKnownPeer: () => true,
    },
    B,
    firstConnection(),
  );
  stranger.socket.write(framed(handshake.firstFrame));
  const step = handshake.handleFrame(await stranger.frame());
  if (step.kind !== 'continue') throw new Error('the handshake failed');
  beforeProof();
  stranger.socket.write(framed(step.reply));
  return handshake.handleFrame(await stranger.frame());
}

/** Completes the handshake at `port` as node `a`, for a connection to `b`. */
async function proved(port: number, versions: SpokenVersions = VERSIONS): Promise<Stranger> {
  const stranger = new Stranger(port, 'secret');
  expect((await lastStep(stranger, versions)).kind).toBe('proved');
  return stranger;
}

/** Transports of the nodes `a` and `b`, and strangers that connect to them. */
export class TestTransports {
  readonly network: TcpNetwork;
  readonly cleanups: (() => void)[] = [];
  readonly #running: TcpTransport[] = [];

  private constructor(network: TcpNetwork) {
    this.network = network;
  }

  static async open(): Promise<TestTransports> {
    return new TestTransports(await TcpNetwork.open(['a', 'b']));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#running.map((transport) => transport.stop()));
    for (const cleanup of this.cleanups) cleanup();
  }

  async start(node: NodeName, change: Partial<TcpOptions> = {}, more: Partial<TransportHandler> = {}) {
    const log = new KeptLog();
    const transport = this.network.make(node, { log, ...change });
    const listener = Object.assign(new Listener(), more);
    this.#running.push(transport);
    await transport.start(listener);
    return { transport, listener, log };
  }

  portOf(node: NodeName): number {
    return this.network.ports.get(node) as number;
  }

  stranger(node: NodeName, encryption?: Stranger['encryption']): Stranger {
    return this.#kept(new Stranger(this.portOf(node), encryption));
  }

  async provedStranger(versions = VERSIONS): Promise<Stranger> {
    return this.#kept(await proved(this.portOf(B), versions));
  }

  #kept(stranger: Stranger): Stranger {
    this.cleanups.push(() => stranger.socket.destroy());
    return stranger;
  }
}
