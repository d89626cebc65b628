// @module-tag ci

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MERGE, READ } from '@meridian/core/protocol/calls';
import {
  FOLLOW,
  HELLO,
  type Message,
  ORIGIN,
  REPLICATION_BATCH,
  REQUEST,
  RESPONSE,
} from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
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

  /** A frame with a message, which may be invalid. */
  const packed = (message: readonly unknown[]) => framed(packSmall(message as unknown as Message));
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

  it('is closed if it sends an invalid message after the handshake', () =>
    expectRejected(
      'garbage',
      /peer is down: it sent an invalid message/,
      proved((it) => it.send(packed([FOLLOW, 'x', [[[[1]]]]]))),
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
    await impostor.send(packed([ORIGIN, null, 'test', [], true, [], false]));
    await impostor.send(packed([HELLO, 'no-such-store', 'no-such-store.xxxxxxxx', 1, true, []]));
    await impostor.send(packed([FOLLOW, 'no-such-store.xxxxxxxx', 'no-such-store.yyyyyyyy', 0, 0, true, 1]));
    await impostor.send(
      packed([
        REPLICATION_BATCH,
        'no-such-store.xxxxxxxx',
        'us-1.none',
        0,
        10,
        true,
        [['default.1\0undisturbed-0', new Uint8Array([1, 2, 3])]],
      ]),
    );
    await impostor.send(
      packed([REQUEST, 7, 'lie', 1_000, [MERGE, [['default.1\0undisturbed-0', new Uint8Array([1, 2, 3])]]]]),
    );
    await impostor.send(packed([REQUEST, 8, 'lie', 1_000, [READ, '\0\0\0', null]]));
    await impostor.send(packed([RESPONSE, 1, null, 'never asked']));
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
