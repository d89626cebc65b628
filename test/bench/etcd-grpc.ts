import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2';
import { field, fieldsIn, numberField, numberIn } from './protobuf.ts';
import { inGroups, OPENING_BALANCE, type Transfer } from './transfers.ts';
import type { Watchable } from './watchers.ts';
import { VALUE } from './workload.ts';

/** A gRPC message follows a flag for compression, and its length in four bytes. */
const HEAD_BYTES = 5;
/** The numbers of fields in etcd's `rpc.proto` and `kv.proto`. */
const TXN = { compare: 1, success: 2 } as const;
const TXN_RESPONSE = { succeeded: 2, responses: 3 } as const;
const OPERATION = { range: 1, put: 2 } as const;
const RANGE = { key: 1, kvs: 2, serializable: 7 } as const;
const PUT = { key: 1, value: 2 } as const;
const KEY_VALUE = { modRevision: 3, value: 5 } as const;
const COMPARE = { target: 2, key: 3, modRevision: 6 } as const;
const TARGET_MOD_REVISION = 2;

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

/** Accounts in etcd, through one member. All calls share one connection, as in etcd's own client. */
export class EtcdAccounts {
  readonly #session: ClientHttp2Session;

  constructor(url: string) {
    this.#session = connect(url).on('error', () => undefined);
  }

  async open(keys: readonly string[]): Promise<void> {
    for (const group of inGroups(keys))
      await txn(
        this.#session,
        group.map((key) => putOf(key, OPENING_BALANCE)),
      );
  }

  /** Reads both accounts in one Txn. A second one compares their revisions, and puts both. */
  readonly byReadAndCommit: Transfer = async (from, to) => {
    const keys = [from, to];
    const read = await txn(
      this.#session,
      keys.map((key) => field(TXN.success, field(OPERATION.range, field(RANGE.key, Buffer.from(key))))),
    );
    const rows = fieldsIn(read, TXN_RESPONSE.responses)
      .flatMap((response) => fieldsIn(response, OPERATION.range))
      .flatMap((range) => fieldsIn(range, RANGE.kvs));
    const commit = keys.flatMap((key, at) => {
      const row = rows[at];
      if (!row) throw new Error(`etcd lacks ${from} or ${to}.`);
      const balance = Number(String(fieldsIn(row, KEY_VALUE.value)[0]));
      return [
        unchanged(key, numberIn(row, KEY_VALUE.modRevision)),
        putOf(key, key === from ? balance - 1 : balance + 1),
      ];
    });
    return numberIn(await txn(this.#session, commit), TXN_RESPONSE.succeeded) === 1;
  };

  close(): void {
    this.#session.destroy();
  }
}

/** Counters in etcd, through one member. */
export class EtcdCounters {
  readonly #session: ClientHttp2Session;

  constructor(url: string) {
    this.#session = connect(url).on('error', () => undefined);
  }

  put(key: string, count: number): Promise<unknown> {
    return txn(this.#session, [putOf(key, count)]);
  }

  async get(key: string): Promise<number> {
    return (await this.#range(key, false)).count;
  }

  /** The quickest way that is safe: the member serves the read alone, because the Txn fails if that was out of date. */
  async update(key: string): Promise<void> {
    for (let isLocal = true; ; isLocal = false) {
      const { count, modRevision } = await this.#range(key, isLocal);
      const response = await txn(this.#session, [unchanged(key, modRevision), putOf(key, count + 1)]);
      if (numberIn(response, TXN_RESPONSE.succeeded) === 1) return;
    }
  }

  close(): void {
    this.#session.destroy();
  }

  async #range(key: string, isLocal: boolean): Promise<{ readonly count: number; readonly modRevision: number }> {
    const request = [field(RANGE.key, Buffer.from(key)), numberField(RANGE.serializable, Number(isLocal))];
    const [row] = fieldsIn(await ask(this.#session, 'KV/Range', request), RANGE.kvs);
    if (!row) throw new Error(`etcd lacks ${key}.`);
    const count = Number(String(fieldsIn(row, KEY_VALUE.value)[0]));
    return { count, modRevision: numberIn(row, KEY_VALUE.modRevision) };
  }
}

function txn(session: ClientHttp2Session, fields: readonly Buffer[]): Promise<Buffer> {
  return ask(session, 'KV/Txn', fields);
}

function ask(session: ClientHttp2Session, method: string, fields: readonly Buffer[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const stream = call(session, method).on('error', reject);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('close', () =>
      chunks.length === 0
        ? reject(new Error(`etcd refused a call of ${method}.`))
        : resolve(Buffer.concat(chunks).subarray(HEAD_BYTES)),
    );
    stream.end(framed(...fields));
  });
}

function putOf(key: string, balance: number): Buffer {
  const put = [field(PUT.key, Buffer.from(key)), field(PUT.value, Buffer.from(String(balance)))];
  return field(TXN.success, field(OPERATION.put, ...put));
}

function unchanged(key: string, modRevision: number): Buffer {
  return field(
    TXN.compare,
    numberField(COMPARE.target, TARGET_MOD_REVISION),
    field(COMPARE.key, Buffer.from(key)),
    numberField(COMPARE.modRevision, modRevision),
  );
}

function call(session: ClientHttp2Session, method: string): ClientHttp2Stream {
  const path = `/etcdserverpb.${method}`;
  return session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' });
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
