import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { NodeName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION } from '@meridian/core/protocol/protocol';
import { deriveKey } from '@meridian/server/adapters/system/derive-key';
import { FrameReader } from '@meridian/server/adapters/tcp/frame-reader';
import { dialerHandshake } from '@meridian/server/adapters/tcp/handshake/handshake';
import { NONCE_CHARS } from '@meridian/server/adapters/tcp/handshake/handshake-frames';
import { firstConnection } from '@meridian/server/adapters/tcp/handshake/intents.testing';
import { secretClientOptions } from '@meridian/server/adapters/tls/secret-tls';
import { systemRandom } from './system-random.ts';

export interface Claims {
  readonly cluster: string;
  readonly node: string;
  readonly secret: Uint8Array;
  readonly version?: number;
}

/** Connects to the peer port of a node, and tries the handshake with any name and secret. */
export class Impostor {
  readonly #socket: Socket;
  readonly #opened: Promise<void>;
  /** Resolves when the node has closed the connection. */
  readonly closed: Promise<void>;

  /** With `secret`, the connection uses TLS. */
  constructor(address: string, secret?: Uint8Array) {
    const at = address.lastIndexOf(':');
    const to = { host: address.slice(0, at), port: Number(address.slice(at + 1)) };
    this.#socket = secret ? connectTls({ ...to, ...secretClientOptions(deriveKey(secret, 'peers')) }) : connect(to);
    this.#socket.on('error', () => undefined);
    this.#opened = new Promise((resolve) => this.#socket.once('connect', () => resolve()));
    this.closed = new Promise((resolve) => this.#socket.once('close', () => resolve()));
  }

  async send(bytes: Uint8Array): Promise<void> {
    await this.#opened;
    this.#socket.write(bytes);
  }

  /** Runs the handshake. Returns true if the node accepted it. */
  async handshake(to: string, { cluster, node, secret, version = PROTOCOL_VERSION }: Claims): Promise<boolean> {
    const self = {
      versions: { oldest: version, newest: version },
      cluster,
      node: node as NodeName,
      key: deriveKey(deriveKey(secret, 'peers'), 'peer handshake'),
      nonce: systemRandom.id(NONCE_CHARS),
      certificateMode: 'off' as const,
      encryption: 'secret' as const,
      isKnownPeer: () => true,
    };
    const steps = dialerHandshake(self, to as NodeName, firstConnection());
    const proved = new Promise<boolean>((resolve) => {
      let isOver = false;
      const reader = new FrameReader(64 * 1024, (bytes, from, end) => {
        if (isOver) return true;
        const step = steps.handleFrame(bytes.subarray(from, end));
        if (step.kind === 'continue') void this.send(framed(step.reply));
        else {
          isOver = true;
          resolve(step.kind === 'proved');
        }
        return true;
      });
      this.#socket.on('data', (chunk: Buffer) => void (isOver || reader.read(chunk)));
      void this.closed.then(() => resolve(false));
    });
    await this.send(framed(steps.firstFrame));
    return proved;
  }

  /** Closes the connection without a message. */
  disconnect(): void {
    this.#socket.destroy();
  }
}

/** Prefixes the bytes with their length. */
export function framed(payload: Uint8Array, length = payload.length): Uint8Array {
  const frame = Buffer.alloc(4 + payload.length);
  frame.writeUInt32BE(length, 0);
  frame.set(payload, 4);
  return frame;
}
