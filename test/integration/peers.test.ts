// @module-tag ci

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordKey, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { MESSAGES, type Message } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { encodeMessage, type WireMessage } from '@meridian/core/protocol/wire';
import { packSmall } from '@meridian/server/adapters/tcp/message-codec';
import { readSecret } from '@meridian/server/config/secret-file';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { ask } from '../support/http.ts';
import { type Claims, framed, Impostor } from '../support/impostor.ts';

/** The node that gets the wrong connections. */
const HOST = 'us-1';
const OTHER = 'eu-1';
/** A node of the layout that is not running. Impostors use its name. */
const ABSENT = 'ap-1';
const SILENCE_MS = 5_000;
/** The least number of writes during the tests. */
const WRITES_MIN = 100;

describe('a connection to the peer port', () => {
  let cluster: Cluster;
  let secret: Uint8Array;
  let impostors: Impostor[];
  let load: { stop(): Promise<Served> };

  interface Served {
    readonly count: number;
    readonly failures: readonly string[];
  }

  beforeAll(async () => {
    cluster = await newCluster({ 'us-east': [HOST], 'eu-central': [OTHER], 'ap-northeast': [ABSENT] });
    // After all nodes have started once, two of them are a majority.
    await cluster.startAll();
    await cluster.process(ABSENT).stop();
    secret = readSecret(join(cluster.directory, 'cluster.secret')).bytes;
    impostors = [];
    const isConnected = async () =>
      (await cluster.client(HOST).health()).peers.some(({ node, reachable }) => node === OTHER && reachable);
    await eventually(isConnected, { what: 'the connection of the two nodes' });
    load = startLoad();
  });

  afterEach(() => {
    for (const impostor of impostors) impostor.disconnect();
  });

  afterAll(() => cluster?.remove());

  /** Writes at one node and reads at the other all the time. The impostors must not disturb this. */
  function startLoad(): { stop(): Promise<Served> } {
    let isOver = false;
    const failures: string[] = [];
    const run = async () => {
      let count = 0;
      for (; !isOver || count < WRITES_MIN; count++) {
        const key = `undisturbed-${count}`;
        const put = await ask(`${cluster.url(HOST)}/kv/${key}?consistency=${count % 2 === 0 ? 'eventual' : 'quorum'}`, {
          method: 'PUT',
          body: { value: count },
        });
        if (put.status !== 201) failures.push(`${key}: ${put.status} ${JSON.stringify(put.body)}`);
        const arrives = async () => (await ask(`${cluster.url(OTHER)}/kv/${key}`)).body?.value === count;
        await eventually(arrives, { what: key, everyMs: 10 }).catch((error: Error) => failures.push(error.message));
        await sleep(15);
      }
      return count;
    };
    const running = run();
    return {
      stop: async () => {
        isOver = true;
        return { count: await running, failures };
      },
    };
  }

  function stranger(secretForTls: Uint8Array | undefined): Impostor {
    const impostor = new Impostor(cluster.place(HOST).peer, secretForTls);
    impostors.push(impostor);
    return impostor;
  }

  /** The host's warnings about rejected connections since event `from`. */
  function warnings(from: number): readonly Record<string, unknown>[] {
    return cluster
      .process(HOST)
      .events()
      .slice(from)
      .filter(({ level, rejection }) => level === 'warn' && rejection !== undefined);
  }

  /** Runs `act` with a new connection, and expects the host to close it and to log the reason in one line. */
  async function expectRejected(
    rejection: string,
    reason: RegExp,
    act: (impostor: Impostor) => Promise<unknown>,
    impostor = stranger(secret),
  ): Promise<void> {
    const from = cluster.process(HOST).events().length;
    await act(impostor);
    await impostor.closed;
    const logged = await eventually(async () => warnings(from).length > 0 && warnings(from), {
      what: 'a warning in the log',
    });
    expect(logged.map(({ rejection: why, msg }) => [why, msg])).toEqual([[rejection, expect.stringMatching(reason)]]);
    expect(JSON.stringify(logged)).not.toContain(Buffer.from(secret).toString());
  }

  const packed = (message: Message) => framed(packSmall(encodeMessage(message)));
  const claims = (more: Partial<Claims> = {}): Claims => ({ cluster: 'test', node: ABSENT, secret, ...more });
  const notProved = (more: Partial<Claims>) => async (impostor: Impostor) =>
    expect(await impostor.handshake(HOST, claims(more))).toBe(false);
  const proved = (then: (impostor: Impostor) => Promise<unknown>) => async (impostor: Impostor) => {
    expect(await impostor.handshake(HOST, claims())).toBe(true);
    await then(impostor);
  };

  it('is rejected if it sends garbage', () =>
    expectRejected('garbage', /a peer connection was rejected: it did not send a handshake/, (it) =>
      it.send(framed(randomBytes(64))),
    ));

  it('is rejected if it sends HTTP, which looks like an oversized frame', () =>
    expectRejected(
      'oversized',
      /a peer connection was rejected: it sent a frame of \d+ bytes; the limit is 4096/,
      (it) => it.send(Buffer.from('GET / HTTP/1.1\r\nHost: a\r\n\r\n')),
      stranger(undefined),
    ));

  it('is rejected with its own reason if it uses an old protocol version', () =>
    expectRejected(
      'version',
      new RegExp(`a peer connection was rejected: it uses protocol version ${PROTOCOL_VERSION_MIN - 1}, this node `),
      notProved({ version: PROTOCOL_VERSION_MIN - 1 }),
    ));

  it('is rejected if it does not know the secret', () =>
    expectRejected(
      'secret',
      /a peer connection was rejected: it has another secret/,
      notProved({}),
      stranger(randomBytes(32)),
    ));

  it('is rejected if it knows the secret, but does not use TLS', () =>
    expectRejected('tls', /"ap-1" does not use TLS/, notProved({}), stranger(undefined)));

  it('is rejected if it belongs to another cluster', () =>
    expectRejected('cluster', /it belongs to cluster "other", this node to "test"/, notProved({ cluster: 'other' })));

  it('is rejected if the layout has no node of its name', () =>
    expectRejected('unknown-node', /this cluster has no node "aa-9"/, notProved({ node: 'aa-9' })));

  it('is closed after a while if it sends nothing', () =>
    expectRejected('timeout', new RegExp(`the peer did not authenticate within ${SILENCE_MS} ms`), () =>
      Promise.resolve(),
    ));

  it('is closed if it sends garbage after the handshake', () =>
    expectRejected(
      'garbage',
      /peer is down: it sent an invalid message/,
      proved((it) => it.send(framed(randomBytes(200)))),
    ));

  it('is closed if it sends a value that is no message after the handshake', () =>
    expectRejected(
      'garbage',
      /peer is down: it sent an invalid message/,
      proved((it) => it.send(framed(packSmall(['x', [[[[1]]]]] as unknown as WireMessage)))),
    ));

  it('outlives a message with a malformed field, so that only a later fault closes it', () =>
    expectRejected(
      'oversized',
      /peer is down: it sent a frame of 4294967295 bytes/,
      proved(async (it) => {
        await it.send(framed(packSmall([MESSAGES.follow.number, 'x', [[[[1]]]]])));
        await it.send(framed(new Uint8Array(16), 0xffff_ffff));
      }),
    ));

  it('is closed if it announces a frame of 4 GiB after the handshake', () =>
    expectRejected(
      'oversized',
      /peer is down: it sent a frame of 4294967295 bytes; the limit is \d+/,
      proved((it) => it.send(framed(new Uint8Array(16), 0xffff_ffff))),
    ));

  it('does no harm if it sends false claims after the handshake', async () => {
    const impostor = stranger(secret);
    expect(await impostor.handshake(HOST, claims())).toBe(true);
    const [storeId, follower] = ['no-such-store.xxxxxxxx' as StoreId, 'no-such-store.yyyyyyyy' as StoreId];
    const [start, upTo] = [0 as Sequence, 10 as Sequence];
    const rows = [['default.1\0undisturbed-0' as RecordKey, new Uint8Array([1, 2, 3])] as const];
    const request = { kind: 'request', requestId: 'lie', timeoutMs: 1_000 } as const;
    const lies: readonly Message[] = [
      { kind: 'origin', id: null, name: 'test', wantsReply: false },
      {
        kind: 'hello',
        storeName: 'no-such-store' as StoreName,
        storeId,
        sequence: upTo,
        isBootstrapped: true,
        claims: [],
      },
      { kind: 'follow', origin: storeId, follower, cursor: start, claim: start, isBootstrap: true, stream: 1 },
      { kind: 'replicationBatch', origin: storeId, follower, from: start, upTo, isWhole: true, rows, stream: 1 },
      { ...request, id: 7, call: { kind: 'merge', rows } },
      { ...request, id: 8, call: { kind: 'read', key: '\0\0\0' as RecordKey } },
      { kind: 'response', id: 1, failure: null, result: 'never asked' },
    ];
    for (const lie of lies) await impostor.send(packed(lie));
    await sleep(300);
    impostor.disconnect();
    expect((await ask(`${cluster.url(HOST)}/kv/undisturbed-0`)).body).toMatchObject({ value: 0, conflict: false });
  });

  it('is logged once if it is repeated a hundred times, and counted in the metrics', async () => {
    const from = cluster.process(HOST).events().length;
    for (let wave = 0; wave < 4; wave++) {
      const strangers = Array.from({ length: 25 }, stranger);
      await Promise.all(strangers.map(notProved({ cluster: 'many' })));
      await Promise.all(strangers.map(({ closed }) => closed));
    }
    await sleep(200);
    expect(warnings(from).length).toBeLessThanOrEqual(1);
    const metrics = await (await fetch(`${cluster.url(HOST)}/metrics`)).text();
    expect(Number(/peer_rejected_cluster[^\n]* (\d+)/.exec(metrics)?.[1])).toBeGreaterThanOrEqual(100);
  });

  it('never disturbs requests, replication or the connection of the other nodes', async () => {
    const { count, failures } = await load.stop();
    expect(failures).toEqual([]);
    for (const node of [HOST, OTHER]) {
      const events = cluster.process(node).events();
      const other = node === HOST ? OTHER : HOST;
      expect(events.filter(({ msg, peer }) => /disconnected|is down/.test(String(msg)) && peer === other)).toEqual([]);
      const errors = events
        .filter(({ level }) => level === 'error' || level === 'fatal')
        .map(({ event, peer }) => [event, peer]);
      expect(errors).toEqual(node === HOST ? [['peer.store_mismatch', ABSENT]] : []);
      expect(cluster.process(node).stderr.filter((line) => !line.startsWith('{'))).toEqual([]);
    }
    console.info(`${count} writes replicated meanwhile`);
  });
});
