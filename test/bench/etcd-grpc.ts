import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import type { Watchable } from './watchers.ts';
import { VALUE } from './workload.ts';

/** A gRPC message follows a flag for compression, and its length in four bytes. */
const HEAD_BYTES = 5;

/** Speaks etcd's own protocol, because its JSON gateway would add a second stream and a translation to each watch. */
export function watchableEtcd(url: string): Watchable {
  const sessions: ClientHttp2Session[] = [];
  const open = (): ClientHttp2Session => {
    // The streams of a session get its errors too.
    const session = connect(url).on('error', () => undefined);
    sessions.push(session);
    return session;
  };
  const writer = open();
  return {
    put: (key) =>
      new Promise((resolve, reject) => {
        const stream = call(writer, 'KV/Put').on('error', reject);
        stream.on('data', () => resolve()).on('close', () => reject(new Error(`etcd refused to put ${key}.`)));
        stream.end(framed(field(1, Buffer.from(key)), field(2, Buffer.from(JSON.stringify(VALUE)))));
      }),
    watch: (key, onChange) =>
      new Promise((resolve, reject) => {
        const stream = call(open(), 'Watch/Watch').on('error', reject);
        stream.on('close', () => reject(new Error('etcd closed a watch.')));
        stream.write(framed(field(1, field(1, Buffer.from(key)))));
        // The first message confirms the watch.
        let messages = 0;
        onMessages(stream, () => (messages++ === 0 ? resolve() : onChange()));
      }),
    close: () => {
      for (const session of sessions) session.destroy();
    },
  };
}

function call(session: ClientHttp2Session, method: string): ClientHttp2Stream {
  const path = `/etcdserverpb.${method}`;
  return session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' });
}

/** A field of Protocol Buffers, for fewer than 128 bytes. */
function field(number: number, bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.of(number * 8 + 2, bytes.length), bytes]);
}

function framed(...fields: readonly Buffer[]): Buffer {
  const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES), ...fields]);
  frame.writeUInt32BE(frame.length - HEAD_BYTES, 1);
  return frame;
}

function onMessages(stream: ClientHttp2Stream, onMessage: () => void): void {
  let rest = Buffer.alloc(0);
  stream.on('data', (chunk: Buffer) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= HEAD_BYTES && rest.length >= HEAD_BYTES + rest.readUInt32BE(1)) {
      rest = rest.subarray(HEAD_BYTES + rest.readUInt32BE(1));
      onMessage();
    }
  });
}
