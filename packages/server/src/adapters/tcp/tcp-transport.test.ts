// @module-tag ci

import { connect, createServer, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { Packr } from 'msgpackr';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { carrying, idOf, Listener } from '../../../../../test/conformance/transport.ts';
import { SECRET } from '../../../../../test/conformance/transport-networks.ts';
import { freeBasePort } from '../../../../../test/support/free-ports.ts';
import { requireLinux } from '../../../../../test/support/requirements.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import { systemRandom } from '../system/system-random.ts';
import { secretServerCallback } from '../tls/secret-tls.ts';
import { encodeHello, encodeRejection, NONCE_CHARS } from './handshake/handshake-frames.ts';
import type { TcpOptions } from './tcp-transport.ts';
import { A, B, framed, lastStep, pause, Stranger, TestTransports, until, VERSIONS } from './transports.testing.ts';

describe('the tcp transport', () => {
  let transports: TestTransports;
  beforeEach(async () => {
    transports = await TestTransports.open();
  });
  afterEach(() => transports.stop());

  const start: TestTransports['start'] = (...options) => transports.start(...options);
  const portOf = (node: NodeName) => transports.portOf(node);
  const stranger = (node: NodeName) => transports.stranger(node);
  const provedStranger = (versions = VERSIONS) => transports.provedStranger(versions);

  const hello = (change: object = {}) =>
    framed(
      encodeHello({
        versions: VERSIONS,
        cluster: 'test',
        from: 'a',
        to: 'b',
        nonce: 'n'.repeat(NONCE_CHARS),
        hasCertificates: false,
        ...change,
      }),
    );

  describe('with unverified clients', () => {
    const cases: readonly [string, Buffer, string, RegExp][] = [
      ['garbage', framed(Buffer.from('hello there')), 'garbage', /did not send a handshake/],
      ['an empty frame', framed(Buffer.alloc(0)), 'garbage', /did not send a handshake/],
      [
        'a browser',
        Buffer.from('GET / HTTP/1.1\r\n\r\n'),
        'oversized',
        /a frame of 1195725856 bytes; the limit is 4096/,
      ],
      ['an oversized frame', framed(Buffer.alloc(4097)), 'oversized', /a frame of 4097 bytes; the limit is 4096/],
      [
        'an older protocol',
        hello({ versions: { oldest: 0, newest: 0 } }),
        'version',
        new RegExp(`uses protocol version 0, this node ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION}`),
      ],
      ['another cluster', hello({ cluster: 'bank' }), 'cluster', /belongs to cluster "bank", this node to "test"/],
    ];
    for (const [what, bytes, rejection, text] of cases) {
      it(`closes the socket of ${what}, logs one line, and keeps serving its peer`, async () => {
        const a = await start(A);
        const b = await start(B);
        await until(() => a.transport.isUp(B) && b.transport.isUp(A));
        const caller = stranger(B);
        caller.socket.write(bytes);
        await until(() => caller.isClosed);
        expect(b.log.warnings()).toHaveLength(1);
        expect(b.log.warnings()[0]).toMatch(text);
        expect(b.log.warnings()[0]).toContain(`"rejection":"${rejection}"`);
        expect(b.transport.metrics().rejected).toMatchObject({ [rejection]: 1 });
        a.transport.send(B, carrying(1));
        await until(() => b.listener.messages.length === 1);
        expect(b.listener.events).toEqual(['up a']);
      });
    }

    it('disconnects a client without a proof in time, however much it sends', async () => {
      const b = await start(B, { limits: { handshakeMs: 300 } });
      const silent = stranger(B);
      const dribbling = stranger(B);
      const bytes = hello({});
      let at = 0;
      const dribble = setInterval(() => dribbling.socket.write(bytes.subarray(at, ++at)), 10);
      await until(() => silent.isClosed && dribbling.isClosed);
      clearInterval(dribble);
      expect(b.transport.metrics().rejected.timeout).toBe(2);
      expect(b.log.warnings()[0]).toMatch(/the peer did not authenticate within 300 ms/);
    });

    it('closes the oldest of too many connections, so that a peer can still connect', async () => {
      const b = await start(B, { limits: { unauthenticatedMax: 8 } });
      const squatters = Array.from({ length: 20 }, () => stranger(B));
      await until(() => b.transport.metrics().rejected.crowded === 12);
      await until(() => squatters.filter((squatter) => squatter.isClosed).length === 12);
      const a = await start(A);
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      expect(b.transport.metrics().rejected.crowded).toBe(13);
    });

    it('survives thousands of random and almost valid frames, delivers none, and keeps its peer', {
      tags: 'ci',
    }, async () => {
      const a = await start(A);
      const b = await start(B);
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      let calls = 0;
      const call = async (bytes: Uint8Array) => {
        const caller = new Stranger(portOf(B));
        caller.socket.end(bytes);
        await until(() => caller.isClosed);
        calls++;
      };
      const right = hello({});
      for (let round = 0; round < 40; round++) {
        const batch = Array.from({ length: 25 }, (_, turn) => {
          const bytes =
            turn % 2 === 0 ? Buffer.from(systemRandom.id(1 + (systemRandom.uint32() % 200))) : Buffer.from(right);
          const flips = 1 + (systemRandom.uint32() % 4);
          for (let flip = 0; flip < flips; flip++)
            bytes[systemRandom.uint32() % bytes.length] = systemRandom.uint32() & 0xff;
          return turn % 4 === 0 ? framed(bytes) : bytes;
        });
        await Promise.all(batch.map(call));
      }
      expect(calls).toBe(1_000);
      expect(b.log.warnings().length).toBeLessThan(20);
      a.transport.send(B, carrying(9));
      await until(() => b.listener.messages.length > 0);
      expect(b.listener.messages).toEqual([{ from: A, message: carrying(9) }]);
      expect(b.listener.events).toEqual(['up a']);
    });
  });

  describe('between nodes that do not match', () => {
    it('reports at both ends that the secrets differ', async () => {
      const a = await start(A, { secret: 'guessed' });
      const b = await start(B);
      await until(() => a.log.warnings().length > 0 && b.log.warnings().length > 0);
      expect(b.log.warnings()[0]).toMatch(/it has another secret/);
      expect(a.log.warnings()[0]).toMatch(/it has another secret/);
      await pause(300);
      expect([a.log.warnings().length, b.log.warnings().length]).toEqual([1, 1]);
      expect(a.listener.events.concat(b.listener.events)).toEqual([]);
      expect(JSON.stringify([a.log.lines, b.log.lines])).not.toMatch(/guessed|a secret that/);
    });

    it('reports at both ends that the clusters differ', async () => {
      const a = await start(A, { cluster: 'bank' });
      const b = await start(B);
      await until(() => a.log.warnings().length > 0 && b.log.warnings().length > 0);
      expect(b.log.warnings()[0]).toMatch(/it belongs to cluster "bank", this node to "test"/);
      expect(a.log.warnings()[0]).toMatch(/it belongs to another cluster/);
    });

    it('disconnects and rejects a peer whose version is not sufficient any more, and keeps the others', async () => {
      const { transport } = await start(B);
      const old = await provedStranger({ oldest: PROTOCOL_VERSION_MIN, newest: PROTOCOL_VERSION_MIN });
      await until(() => transport.isUp(A));
      transport.requireVersion(PROTOCOL_VERSION);
      await until(() => old.isClosed);
      expect(transport.metrics().rejected.version).toBe(1);
      const again = stranger(B);
      again.socket.write(hello({ versions: { oldest: PROTOCOL_VERSION_MIN, newest: PROTOCOL_VERSION_MIN } }));
      await until(() => again.isClosed);
      expect(transport.metrics().rejected.version).toBe(2);
      await provedStranger();
      await until(() => transport.isUp(A));
      transport.requireVersion(PROTOCOL_VERSION);
      expect(transport.isUp(A)).toBe(true);
    });

    it('reports the versions of both nodes, also at the dialer', async () => {
      const server = createTlsServer({ pskCallback: secretServerCallback([SECRET]) }, (socket) => {
        socket.on('error', () => {});
        socket.end(framed(encodeRejection(PROTOCOL_VERSION + 6, 'version')));
        socket.resume();
      });
      transports.cleanups.push(() => server.close());
      await new Promise<void>((done) => server.listen(portOf(B), '127.0.0.1', done));
      const a = await start(A);
      await until(() => a.log.warnings().length > 0);
      expect(a.log.warnings()[0]).toMatch(
        `protocol version ${PROTOCOL_VERSION + 6}, this node ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION}`,
      );
    });

    it('reports the oldest version that a peer accepts, at both ends', async () => {
      const b = await start(B);
      b.transport.requireVersion(PROTOCOL_VERSION);
      expect(b.transport.oldestVersionOf(A)).toBeUndefined();
      const a = await start(A);
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      expect([a.transport.oldestVersionOf(B), b.transport.oldestVersionOf(A)]).toEqual([
        PROTOCOL_VERSION,
        PROTOCOL_VERSION_MIN,
      ]);
    });

    it('tells its versions to a node that only asks, and does not take that for a connection', async () => {
      const a = await start(A);
      expect(await a.transport.askVersions()).toEqual(new Map());
      const b = await start(B, { secret: 'another secret, so that they stay apart' });
      expect(await a.transport.askVersions()).toEqual(new Map([[B, VERSIONS]]));
      expect(b.transport.isUp(A)).toBe(false);
    });

    it('reports that a node is not in the cluster', async () => {
      const b = await start(B, { peers: [] });
      const a = await start(A);
      await until(() => a.log.warnings().length > 0 && b.log.warnings().length > 0);
      expect(b.log.warnings()[0]).toMatch(/this cluster has no node "a"/);
      expect(a.log.warnings()[0]).toMatch(/its cluster file has no node of this name/);
    });
  });

  it('has room for a peer, however many strangers knock from another address', async () => {
    requireLinux('a second loopback address');
    const b = await start(B, { limits: { unauthenticatedMax: 8 } });
    const knock = (localAddress: string): Socket => {
      const socket = connect({ host: '127.0.0.1', port: portOf(B), localAddress });
      socket.on('error', () => {});
      socket.write(Uint8Array.of(0));
      transports.cleanups.push(() => socket.destroy());
      return socket;
    };
    const peer = stranger(B);
    peer.socket.write(hello());
    await peer.frame();
    for (let count = 0; count < 40; count++) knock('127.0.0.2');
    await until(() => b.transport.metrics().rejected.crowded >= 33);
    expect(peer.isClosed).toBe(false);
    // Connections of one address only replace each other.
    for (let count = 0; count < 20; count++) knock('127.0.0.1');
    await until(() => peer.isClosed);
  });

  describe('with a proved peer', () => {
    const msgpack = new Packr({ useRecords: false });
    const bad: readonly [string, Buffer, RegExp][] = [
      ['bytes that are no msgpack', framed(Buffer.from([0x93, 1, 2])), /an invalid message/],
      ['an empty frame', framed(Buffer.alloc(0)), /an invalid message/],
      ['a message without a kind', framed(msgpack.pack(['99', 'a value that is a secret'])), /an invalid message/],
      ['a thousand lists in one another', framed(Buffer.alloc(1_000, 0x91)), /an invalid message/],
      [
        'a frame beyond the cap',
        framed(Buffer.alloc(100_001)).subarray(0, 4),
        /a frame of 100001 bytes; the limit is 100000/,
      ],
    ];
    for (const [what, bytes, text] of bad) {
      it(`closes the connection after ${what}, logs one line, and accepts the next`, async () => {
        const b = await start(B, { limits: { frameBytesMax: 100_000 } });
        const first = await provedStranger();
        first.socket.write(
          Buffer.concat([framed(msgpack.pack(carrying(1))), bytes, framed(msgpack.pack(carrying(2)))]),
        );
        await until(() => first.isClosed);
        expect(b.log.warnings()).toHaveLength(1);
        expect(b.log.warnings()[0]).toMatch(text);
        expect(b.log.lines.join()).not.toContain('a secret');
        const second = await provedStranger();
        second.socket.write(framed(msgpack.pack(carrying(3))));
        await until(() => b.listener.messages.length === 2);
        expect(b.listener.messages.map(({ message }) => idOf(message))).toEqual([1, 3]);
        expect(b.listener.events).toEqual(['up a', 'down a', 'up a']);
      });
    }

    it('reports that a large message is still arriving', async () => {
      const { listener } = await start(B);
      const parts: NodeName[] = [];
      Object.assign(listener, { onPartialMessage: (from: NodeName) => parts.push(from) });
      const peer = await provedStranger();
      const bytes = framed(msgpack.pack(carrying(1, Buffer.alloc(1_000))));
      for (const count of [1, 2]) {
        peer.socket.write(bytes.subarray(400 * (count - 1), 400 * count));
        await until(() => parts.length === count);
      }
      expect(listener.messages).toEqual([]);
      peer.socket.write(bytes.subarray(800));
      await until(() => listener.messages.length === 1);
      expect(parts).toEqual([A, A]);
    });

    it('survives thousands of changed messages', async () => {
      const b = await start(B);
      const right = framed(msgpack.pack(carrying(5, [['key', Buffer.alloc(40)], 70_000, 'text', [1.5, null, true]])));
      let peer = await provedStranger();
      for (let turn = 0; turn < 5_000; turn++) {
        const bytes = Buffer.from(right);
        for (let flips = systemRandom.uint32() % 3; flips >= 0; flips--)
          bytes[4 + (systemRandom.uint32() % (bytes.length - 4))] = systemRandom.uint32() & 0xff;
        peer.socket.write(bytes);
        if (turn % 50 === 0) {
          await pause(0);
          if (peer.isClosed) peer = await provedStranger();
        }
      }
      peer.socket.destroy();
      await until(() => !b.transport.isUp(A));
      const last = await provedStranger();
      last.socket.write(framed(msgpack.pack(carrying(77))));
      await until(() => b.listener.messages.some(({ message }) => idOf(message) === 77));
      expect(b.listener.messages.every(({ message }) => Array.isArray(message))).toBe(true);
      expect(b.transport.metrics().rejected.garbage).toBeGreaterThan(0);
    });

    it('replaces the connection of a peer that has connected again, if the old one is quiet', async () => {
      const b = await start(B, { limits: { livenessTimeoutMs: 100 } });
      const first = await provedStranger();
      const second = await provedStranger();
      await until(() => first.isClosed);
      expect(b.listener.events).toEqual(['up a', 'down a', 'up a']);
      b.transport.send(A, carrying(4));
      await second.frame();
      expect(second.isClosed).toBe(false);
      expect(b.transport.metrics()).toMatchObject({ connects: 2, reconnects: 1 });
    });

    it('lets a peer in at once after its old connection has ended', async () => {
      // The new one would time out before the old one counts as quiet.
      const b = await start(B, { limits: { livenessTimeoutMs: 1_000_000 } });
      const first = await provedStranger();
      const second = provedStranger();
      first.socket.destroy();
      await second;
      expect(b.listener.events).toEqual(['up a', 'down a', 'up a']);
    });

    it('buffers up to its limit for a peer that does not read, and finally disconnects it', async () => {
      const b = await start(B, { limits: { bytesBufferedMax: 1_000_000, stallMs: 600 } });
      const peer = await provedStranger();
      peer.socket.pause();
      let isRejected = false;
      for (let id = 0; id < 10_000 && !isRejected; id++) {
        isRejected = !b.transport.send(A, carrying(id, new Uint8Array(10_000)));
        if (id % 10 === 0) await pause(0);
      }
      expect(isRejected).toBe(true);
      expect(b.transport.bufferedBytes(A)).toBeGreaterThan(999_999);
      expect(b.transport.bufferedBytes(A)).toBeLessThan(1_020_000);
      await until(() => !b.transport.isUp(A));
      expect(b.log.warnings()[0]).toMatch(/it read nothing for 600 ms/);
      expect(b.transport.bufferedBytes(A)).toBe(0);
      expect(b.transport.metrics().rejected.stalled).toBe(1);
    });

    it('keeps a slow reader connected', async () => {
      const b = await start(B, { limits: { stallMs: 400 } });
      const peer = await provedStranger();
      for (let id = 0; id < 30; id++) b.transport.send(A, carrying(id, new Uint8Array(1_000_000)));
      const slow = setInterval(() => {
        peer.socket.resume();
        setTimeout(() => peer.socket.pause(), 1);
      }, 60);
      await pause(1_500);
      clearInterval(slow);
      expect(b.transport.isUp(A)).toBe(true);
      peer.socket.resume();
      await until(() => b.transport.bufferedBytes(A) === 0);
      expect(b.listener.events).toEqual(['up a']);
    });

    it('logs that it does not send a message that is too large', async () => {
      const b = await start(B, { limits: { frameBytesMax: 1_000 } });
      await provedStranger();
      expect(b.transport.send(A, carrying(1, new Uint8Array(1_000)))).toBe(false);
      expect(b.log.warnings()[0]).toMatch(/peer\.frame_too_large/);
      expect(b.transport.send(A, carrying(1, new Uint8Array(900)))).toBe(true);
    });
  });

  it('delivers what was sent before a stop', async () => {
    const a = await start(A, { limits: { lingerMs: 60_000 } });
    const b = await start(B, { limits: { lingerMs: 60_000 } });
    await until(() => a.transport.isUp(B) && b.transport.isUp(A));
    for (let id = 0; id < 1_000; id++) a.transport.send(B, carrying(id, new Uint8Array(10_000)));
    await a.transport.stop();
    await until(() => !b.transport.isUp(A));
    expect(b.listener.messages).toHaveLength(1_000);
  });

  it('does not start on an address that is in use', async () => {
    await start(B);
    await expect(transports.network.make(B).start(new Listener())).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });

  it('tries until a peer can be reached, and logs the problem once', async () => {
    const a = await start(A);
    await pause(700);
    expect(a.log.lines).toHaveLength(1);
    expect(a.log.lines[0]).toMatch(/peer cannot be reached: ECONNREFUSED/);
    const b = await start(B);
    await until(() => a.transport.isUp(B) && b.transport.isUp(A));
    expect(a.listener.events).toEqual(['up b']);
  });

  it('logs each reason why a peer cannot be reached once', async () => {
    let count = 0;
    const server = createServer((socket) => {
      socket.on('error', () => {});
      if (count++ % 2 === 0) socket.end();
      socket.resume();
    });
    transports.cleanups.push(() => server.close());
    await new Promise<void>((done) => server.listen(portOf(B), '127.0.0.1', done));
    const a = await start(A, { limits: { handshakeMs: 50, backoffMinMs: 5, backoffMaxMs: 10 } });
    await until(() => count > 6);
    expect(a.log.lines.map((line) => line.replace(/ \{.*/, ''))).toEqual([
      'info peer cannot be reached: closed by the peer',
      'info peer cannot be reached: the peer did not authenticate within 50 ms',
    ]);
    // No incoming connection was rejected.
    expect(a.transport.metrics().rejected.timeout).toBe(0);
  });

  describe('on a link that silently drops everything', () => {
    /** Forwards connections to node `b`. On request, it drops everything on those it has, while new ones still work. */
    async function wayToB(): Promise<{ readonly port: number; swallow(): void }> {
      const pairs: Socket[][] = [];
      const server = createServer((near) => {
        const far = connect({ host: '127.0.0.1', port: portOf(B) });
        for (const [from, to] of [
          [near, far],
          [far, near],
        ] as const) {
          from.on('data', (bytes) => to.write(bytes));
          from.on('error', () => {});
          from.on('close', () => to.destroy());
        }
        pairs.push([near, far]);
      });
      transports.cleanups.push(() => {
        server.close();
        for (const socket of pairs.flat()) socket.destroy();
      });
      const port = await new Promise<number>((done) =>
        server.listen(0, '127.0.0.1', () => done((server.address() as { port: number }).port)),
      );
      const swallow = () => {
        for (const socket of pairs.flat()) {
          socket.removeAllListeners('data');
          socket.removeAllListeners('close');
          socket.on('data', () => {});
        }
      };
      return { port, swallow };
    }

    it('reconnects if its messages get no response', async () => {
      const way = await wayToB();
      const b = await start(B);
      const peers = [{ node: B, host: '127.0.0.1', port: way.port }];
      const a = await start(A, { peers, limits: { silentMs: 200 } });
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      way.swallow();
      const beat = setInterval(() => a.transport.send(B, carrying(1)), 20);
      transports.cleanups.push(() => clearInterval(beat));
      await until(() => b.listener.messages.length > 0);
      expect(a.listener.events.slice(0, 3)).toEqual(['up b', 'down b', 'up b']);
      expect(a.log.warnings()[0]).toMatch(/peer is down: nothing came from it for 200 ms/);
      expect(b.listener.events).toEqual(['up a', 'down a', 'up a']);
    });

    it('keeps a connection that is idle, and one with responses', async () => {
      const b = await start(B);
      const a = await start(A, { limits: { silentMs: 120 } });
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      await pause(300);
      const beat = setInterval(() => a.transport.send(B, carrying(1)), 5);
      const slowBeat = setInterval(() => b.transport.send(A, carrying(2)), 60);
      transports.cleanups.push(() => {
        clearInterval(beat);
        clearInterval(slowBeat);
      });
      await pause(800);
      expect(a.listener.events).toEqual(['up b']);
    });
  });

  describe('when a second node has the name of another', () => {
    /** Two nodes `a`, and `b`, to which both connect. The first one sends something all the time, as nodes do. */
    async function namesakes(change: Partial<TcpOptions> = {}) {
      const limits = { livenessTimeoutMs: 1_000_000, duplicateNameAfterMs: 100 };
      const b = await start(B, { limits });
      const first = await start(A, { limits });
      await until(() => b.transport.isUp(A));
      const beat = setInterval(() => first.transport.send(B, carrying(1)), 5);
      transports.cleanups.push(() => clearInterval(beat));
      const second = await start(A, { limits, listen: { host: '127.0.0.1', port: await freeBasePort(1) }, ...change });
      await until(() => second.log.warnings().some((line) => line.includes('another node of the same name')));
      return { b, first, second };
    }

    it('rejects it as long as the first one is alive', async () => {
      const { b, first, second } = await namesakes();
      expect([b.listener.events, first.listener.events, second.listener.events]).toEqual([['up a'], ['up b'], []]);
      expect(b.log.warnings()[0]).toMatch(/another node \\?"a\\?" is connected from 127.0.0.1:\d+/);
      expect(b.transport.metrics().rejected['second-node']).toBeGreaterThan(0);
      await first.transport.stop();
      await until(() => second.transport.isUp(B));
    });

    it('does not let it in later either, if the layout has the name at the address of the first', async () => {
      const { first, second } = await namesakes();
      second.transport.setNodes(
        [A, B].map((name) => ({ name, region: 'us' as RegionName, peer: `127.0.0.1:${portOf(name)}` })),
      );
      await until(() => second.log.warnings().some((line) => line.includes('node.duplicate_name')));
      await first.transport.stop();
      // Many times the pause between two attempts.
      await pause(2_000);
      expect(second.listener.events).toEqual([]);
    });
  });

  describe('when the cluster gets other nodes', () => {
    const at = (node: NodeName, port = portOf(node)) => ({
      name: node,
      region: 'us' as RegionName,
      peer: `127.0.0.1:${port}`,
    });

    it('connects those that join and disconnects those that leave, at either end', async () => {
      const a = await start(A, { peers: [] });
      const b = await start(B, { peers: [] });
      for (const { transport } of [a, b]) transport.setNodes([at(A), at(B)]);
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      // A second call with the same nodes changes nothing.
      a.transport.setNodes([at(A), at(B)]);
      await pause(50);
      b.transport.setNodes([at(B)]);
      await until(() => !a.transport.isUp(B) && !b.transport.isUp(A));
      await until(() => b.log.warnings().some((line) => line.includes('this cluster has no node "a"')));
      a.transport.setNodes([at(A)]);
      await pause(50);
      const rejected = b.transport.metrics().rejected['unknown-node'];
      await pause(1_000);
      expect(b.transport.metrics().rejected['unknown-node']).toBe(rejected);
      expect([a.listener.events, b.listener.events]).toEqual([
        ['up b', 'down b'],
        ['up a', 'down a'],
      ]);
    });

    it('sends what waits for a node that leaves', async () => {
      const [a, b] = [await start(A), await start(B)];
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      a.transport.send(B, carrying(1));
      a.transport.setNodes([]);
      await until(() => b.listener.events.length === 2);
      expect(b.listener.messages.map(({ message }) => idOf(message))).toEqual([1]);
    });

    /** Starts a node that makes frequent passive dials, and collects the rejections reported to it. */
    async function startRejected(node: NodeName, change: Partial<TcpOptions> = {}) {
      const rejections: (ConnectionRejection | undefined)[] = [];
      const onRejected = (_node: NodeName, rejection: ConnectionRejection | undefined) => rejections.push(rejection);
      return { ...(await start(node, { limits: { passiveDialMs: 10 }, ...change }, { onRejected })), rejections };
    }

    describe.each([
      [A, B],
      [B, A],
    ])('tells the node %s', (name, otherName) => {
      it('that the other does not know it, until it does', async () => {
        const other = await start(otherName, { peers: [] });
        const { transport, rejections } = await startRejected(name);
        await until(() => rejections.length > 0);
        other.transport.setNodes([at(A), at(B)]);
        await until(() => transport.isUp(otherName));
        const reason =
          'the peer refused: its cluster file has no node of this name; add this node to the cluster, or stop it';
        expect(rejections).toEqual([{ reason, isNotInPeerLayout: true, isSettingsMismatch: false }, undefined]);
      });

      it.each([{ secret: 'another secret' }, { cluster: 'another' }])('that it is rejected for %o', async (change) => {
        await start(otherName);
        const { rejections } = await startRejected(name, change);
        await until(() => rejections.length > 0);
        expect(rejections).toMatchObject([{ isSettingsMismatch: true }]);
      });
    });

    it('does not count it as a rejection if a peer knows the node, and cannot reach it', async () => {
      const nowhere = { node: B, host: '127.0.0.1', port: await freeBasePort(1) };
      const a = await start(A, { peers: [nowhere] });
      const b = await startRejected(B);
      await until(() => a.transport.metrics().rejected['wrong-direction'] >= 3);
      expect([b.rejections, a.log.warnings(), b.log.warnings()]).toEqual([[], [], []]);
    });

    it('reports an unlisted node that has proved the secret', async () => {
      const { transport } = await start(A, { peers: [] });
      const b = await startRejected(B);
      await until(() => b.rejections.length > 0);
      expect([transport.takeUnknownCallers?.(), transport.takeUnknownCallers?.()]).toEqual([[B], []]);
    });

    describe('awaits a peer after its start', () => {
      it('while that peer accepts it but dials an old address, and not again once it has connected', async () => {
        const a = await start(A, { peers: [{ node: B, host: '127.0.0.1', port: await freeBasePort(1) }] });
        const b = await startRejected(B);
        await until(() => a.transport.metrics().rejected['wrong-direction'] >= 3);
        expect(b.transport.isAwaitingPeers?.()).toBe(true);
        a.transport.setNodes([at(A), at(B)]);
        await until(() => b.transport.isUp(A));
        expect(b.transport.isAwaitingPeers?.()).toBe(false);
        a.transport.setNodes([]);
        await until(() => !b.transport.isUp(A));
        expect(b.transport.isAwaitingPeers?.()).toBe(false);
      });

      it.each([A, B])('at %s, only until a dial fails', async (name) => {
        const { transport } = await startRejected(name);
        await expect.poll(() => transport.isAwaitingPeers?.()).toBe(false);
      });

      it('only until that peer rejects it', async () => {
        await start(A, { secret: 'another secret' });
        const { transport, rejections } = await startRejected(B);
        await until(() => rejections.length > 0);
        expect(transport.isAwaitingPeers?.()).toBe(false);
      });

      it('but not one that joins later', async () => {
        const { transport } = await start(B, { peers: [] });
        transport.setNodes([at(A), at(B)]);
        expect(transport.isAwaitingPeers?.()).toBe(false);
      });
    });

    it('tells a copy of a connected node that it is one, although no peer would connect to it', async () => {
      const a = await start(A, { limits: { handshakeMs: 1_000 } });
      await start(B);
      await until(() => a.transport.isUp(B));
      const { rejections } = await startRejected(B, { listen: { host: '127.0.0.1', port: await freeBasePort(1) } });
      await until(() => rejections.length > 0);
      expect(rejections[0]).toMatchObject({
        reason: expect.stringContaining('the same name') as string,
        isSettingsMismatch: true,
      });
    });

    it('rejects a node that has left while it connected', async () => {
      const b = await start(B);
      const step = await lastStep(transports.stranger(B, 'secret'), VERSIONS, () => b.transport.setNodes([at(B)]));
      expect(step).toMatchObject({ kind: 'failed', reason: 'unknown-node' });
      expect(b.listener.events).toEqual([]);
    });

    it('finds a node at its new address, and keeps the connection to its old one until that ends', async () => {
      const a = await start(A);
      const b = await start(B);
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
      const port = await freeBasePort(1);
      a.transport.setNodes([at(A), at(B, port)]);
      await pause(50);
      expect(a.listener.events).toEqual(['up b']);
      await b.transport.stop();
      const moved = await start(B, { listen: { host: '127.0.0.1', port } });
      await until(() => a.transport.isUp(B) && moved.transport.isUp(A));
    });

    it('tries all addresses of a node that moves', async () => {
      const a = await start(A);
      a.transport.setNodes([at(B, await freeBasePort(1)), at(B)]);
      const b = await start(B);
      await until(() => a.transport.isUp(B) && b.transport.isUp(A));
    });
  });

  it('counts the same frames and bytes at both ends', async () => {
    const b = await start(B);
    const a = await start(A);
    await until(() => a.transport.isUp(B) && b.transport.isUp(A));
    for (let id = 0; id < 100; id++)
      a.transport.send(B, carrying(id, new Uint8Array(id * 500)), id % 2 ? 'bulk' : 'urgent');
    await until(() => b.listener.messages.length === 100);
    expect(a.transport.send('c' as NodeName, carrying(1))).toBe(false);
    const [sent, got] = [a.transport.metrics(), b.transport.metrics()];
    expect(sent.framesOut).toBe(100);
    expect(got.bytesIn).toBe(sent.bytesOut);
    // Each of the two connections begins with a hello and a proof.
    expect(got.framesIn).toBe(sent.framesOut + 4);
    expect(sent.sendsRejected).toBe(1);
  });
});
