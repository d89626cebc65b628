import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { encodeCommand } from '../../../../test/support/redis/resp-client.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { NO_TOKENS } from '../node/simulated-node.testing.ts';
import { holdWrites, openResp } from './resp.testing.ts';

const MIB = 1024 * 1024;

describe('a pipeline', () => {
  it('begins few reads of values that are being decompressed, however small earlier replies were', async () => {
    const { connect, service } = await openResp();
    const get = service.severalKeys.get.bind(service.severalKeys);
    let [running, most] = [0, 0];
    service.severalKeys.get = async (namespace, keys, options) => {
      options.onDecompress?.(8 * MIB);
      most = Math.max(most, ++running);
      await new Promise(setImmediate);
      running -= 1;
      return get(namespace, keys, options);
    };
    const client = connect();
    await client.pipeline(...Array.from({ length: 30 }, () => 'SET a 1'));
    await client.pipeline(...Array.from({ length: 100 }, (_none, at) => `GET key-${at}`));
    expect(most).toBe(1);
  });

  it('changes the protocol and the namespace only for the commands behind', async () => {
    const client = (await openResp()).connect();
    const replies = await client.pipeline(
      'SET a 1',
      'HGETALL h',
      'HELLO 3',
      'HGETALL h',
      'SELECT 1',
      'GET a',
      'SELECT 0',
      'GET a',
    );
    expect(replies).toEqual(['+OK', [], expect.any(Map), new Map(), '+OK', null, '+OK', '1']);
  });

  it('gets its replies even if the client has closed its side, or has sent QUIT', async () => {
    const { port, connect: client } = await openResp();
    expect(await text(connect(port, '127.0.0.1').end('set a 1\r\nget a\r\n'))).toBe('+OK\r\n$1\r\n1\r\n');
    expect(await client().pipeline('SET a 2', 'QUIT', 'SET a 3')).toEqual(['+OK', '+OK', 'closed']);
    expect(await client().send('GET a')).toBe('2');
  });

  it('may be sent whole before its client reads', { tags: 'ci' }, async () => {
    const client = (await openResp()).connect();
    client.socket.pause();
    const replies = client.pipeline(...Array.from({ length: 300 }, () => ['ECHO', 'v'.repeat(100_000)]));
    await new Promise((resolve) => client.socket.write('', resolve));
    client.socket.resume();
    expect((await replies).filter((reply) => typeof reply === 'string' && reply.length === 100_000)).toHaveLength(300);
  });

  it('does not go on for a client that has gone', async () => {
    const { connect, service, server } = await openResp();
    const { begun, release } = holdWrites(service);
    const client = connect();
    void client.send('SET a 1');
    await expect.poll(() => begun).toEqual(['a']);
    void client.pipeline('SET a 2', 'SET a 3');
    await expect.poll(() => server.frontEnd.statistics.commands).toBe(3);
    client.socket.resetAndDestroy();
    await expect.poll(() => server.connections).toBe(0);
    release();
    await expect.poll(() => connect().send('GET a')).toBe('1');
    expect(begun).toEqual(['a']);
  });

  it('is not run if its client has left while this process was paused', async () => {
    const { port, connect: client, server } = await openResp();
    vi.spyOn(server.frontEnd.pauses, 'wasRecentlyPaused').mockReturnValue(true);
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    expect(await text(socket.end('set a 1\r\nset a 2\r\n'))).toMatch(/^-TRYAGAIN The node was stalled.*\r\n$/);
    expect(await client().send('GET a')).toBeNull();
  });
});

describe('a command that reads a key and then writes it', () => {
  it('lets no other client of this node write in between', async () => {
    // Virtual time races ahead while a write is held, and the SET behind it must not run out of it.
    const { connect, service } = await openResp({ limits: { operationTimeoutMs: 3_600_000 } });
    const { begun, release } = holdWrites(service);
    const appended = connect().send('APPEND a x');
    await expect.poll(() => begun).toEqual(['a']);
    const other = connect();
    const later = Promise.all([other.send('SET a y'), connect().send('SET b y')]);
    await expect.poll(() => begun.toSorted()).toEqual(['a', 'a', 'b']);
    release(1);
    release(1);
    const reader = connect();
    await expect.poll(() => reader.send('GET b')).toBe('y');
    expect(await reader.send('GET a')).toBeNull();
    release();
    expect([await appended, await later, await other.send('GET a')]).toEqual([1, ['+OK', '+OK'], 'y']);
  });
});

describe('a client that misbehaves', () => {
  it('gets the replies before its broken frame, an error, and the end', async () => {
    const client = (await openResp()).connect();
    const replies = Promise.all([client.reply(), client.reply(), client.reply()]);
    client.socket.write(`${encodeCommand(['SET', 'a', '1'])}*1\r\n:5\r\nPING\r\n`);
    expect(await replies).toEqual(['+OK', "-ERR Protocol error: expected '$', got ':'", 'closed']);
  });

  it('gets an error if it speaks HTTP, and nothing of its request runs', async () => {
    const { port, node } = await openResp();
    const reply = await fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body: 'set a 1\r\n' });
    expect([reply.status, await reply.text(), node.calls]).toEqual([
      400,
      expect.stringContaining('Redis protocol'),
      [],
    ]);
  });

  it('is cut off after half a command', async () => {
    const client = (await openResp({ limits: { stallTimeoutMs: 100 } })).connect();
    client.socket.write('*2\r\n$3\r\nGET\r\n$5\r\nab');
    expect(await client.reply()).toContain('has not arrived in time');
    await client.closed;
  });

  it('makes the node read little for it if it reads no replies, and is cut off', async () => {
    const { connect, server, node } = await openResp({ limits: { stallTimeoutMs: 500 } });
    const [slow, other] = [connect(), connect()];
    await slow.send(['SET', 'a', 'v'.repeat(MIB)]);
    node.calls.length = 0;
    slow.socket.pause().write(encodeCommand(['GET', 'a']).repeat(2_000));
    await expect.poll(() => server.connections).toBe(1);
    expect(node.calls.length).toBeLessThan(100);
    expect(await other.send('PING')).toBe('+PONG');
  });

  it('is cut off if it holds most of too much memory', async () => {
    const { connect } = await openResp({ limits: { heldBytesMax: 2 * MIB } });
    const [greedy, modest] = [connect(), connect()];
    const before = encodeCommand(['SET', 'a', 'v'.repeat(1_000)]);
    modest.socket.write(before.slice(0, -10));
    greedy.socket.write(`*3\r\n$3\r\nSET\r\n$1\r\na\r\n$${8 * MIB}\r\n${'v'.repeat(3 * MIB)}`);
    await greedy.closed;
    modest.socket.write(before.slice(-10));
    expect(await modest.reply()).toBe('+OK');
  });

  it('stays connected if many smaller connections of another namespace use up the memory', async () => {
    const { connect, server } = await openResp({ limits: { heldBytesMax: 4 * MIB } });
    const set = (bytes: number) => encodeCommand(['SET', 'a', 'v'.repeat(bytes)]);
    const [single, crowd] = [connect(), Array.from({ length: 14 }, connect)];
    single.socket.write(set(MIB).slice(0, -10));
    for (const one of crowd) {
      await one.send('SELECT 1');
      one.socket.write(set(MIB / 4).slice(0, -10));
    }
    await expect.poll(() => server.connections).toBeLessThanOrEqual(crowd.length);
    single.socket.write(set(MIB).slice(-10));
    expect(await single.reply()).toBe('+OK');
  });

  it('can go on after a value, a reply or a transaction that is too large', async () => {
    const client = (
      await openResp({
        limits: { valueBytesMax: 1_024, replyBytesMax: 2_000, commandBytesMax: 200_000, fieldsMax: 2 },
      })
    ).connect();
    const tooLarge = expect.stringContaining('-VALUE_TOO_LARGE');
    const fitting = ['SET', 'a', 'v'.repeat(1_024)];
    const replies = await client.pipeline(
      ['SET', 'a', 'v'.repeat(100_000)],
      ['SET', 'a', 'v'.repeat(1_025)],
      fitting,
      'APPEND a v',
      'MGET a a',
      'SADD s a b c',
      'EXISTS s',
    );
    expect(replies).toEqual([tooLarge, tooLarge, '+OK', tooLarge, tooLarge, tooLarge, 0]);
    const queued = await client.pipeline('MULTI', ...Array.from({ length: 200 }, () => fitting), 'EXEC');
    expect([queued, queued.at(-1)]).toEqual([
      expect.arrayContaining([tooLarge]),
      expect.stringContaining('-EXECABORT'),
    ]);
  });

  it('gets only so many members from SRANDMEMBER with a negative count', async () => {
    const client = (await openResp({ limits: { listedKeysMax: 2 } })).connect();
    const replies = await client.pipeline('SADD s a', 'SRANDMEMBER s -2', 'SRANDMEMBER s -3');
    expect(replies).toEqual([1, ['a', 'a'], expect.stringContaining('-VALUE_TOO_LARGE')]);
  });

  it('cannot put a reply of its own into an error', async () => {
    const client = (await openResp()).connect();
    expect(await client.pipeline(['x\r\n+OK'], 'PING')).toEqual([expect.stringContaining("'x??+OK'"), '+PONG']);
  });
});

describe('the Redis port', () => {
  it('rejects what it lacks with a reason, and counts that under known names only', async () => {
    const { connect, server } = await openResp();
    expect(
      await connect().pipeline('LPUSH a b', 'invented', 'CONFIG SET a b', 'FCALL a 0', ['GET', '\xac\xed']),
    ).toEqual([
      "-UNSUPPORTED unknown command 'LPUSH': Meridian has no lists.",
      "-ERR unknown command 'invented': Meridian does not know it.",
      "-UNSUPPORTED unknown command 'CONFIG SET': only notify-keyspace-events can be set.",
      expect.stringContaining('has no Redis functions'),
      expect.stringContaining('not UTF-8'),
    ]);
    expect(Object.fromEntries(server.frontEnd.unsupportedCommandCounts)).toEqual({
      lpush: 1,
      other: 1,
      config: 1,
      fcall: 1,
    });
  });

  it('counts each key against the limit on requests', async () => {
    const client = (
      await openResp({
        rateLimits: { perAddress: { perSecond: 0.001, burst: 4 }, perToken: undefined, byRole: new Map() },
      })
    ).connect();
    const limited = expect.stringContaining('-TRYAGAIN RATE_LIMITED');
    expect(await client.pipeline('MGET a b c', 'MULTI', 'SET a 1', 'SET b 1', 'EXEC', 'GET a', 'GET a')).toEqual([
      [null, null, null],
      '+OK',
      '+QUEUED',
      '+QUEUED',
      limited,
      null,
      limited,
    ]);
  });

  it('counts the keys of all connections against the limit of their token', async () => {
    const { connect } = await openResp({
      rules: { ...NO_TOKENS, tokens: [{ name: 'app', sha256: sha256('secret'), roles: ['reader'] }] },
      rateLimits: { perToken: { perSecond: 0.001, burst: 7 }, perAddress: undefined, byRole: new Map() },
    });
    const ask = () => connect().pipeline('AUTH secret', 'EXISTS a b c d e');
    expect([await ask(), await ask()]).toEqual([
      ['+OK', 0],
      ['+OK', expect.stringContaining('RATE_LIMITED')],
    ]);
  });

  it('rejects commands on keys, and no others, while the node has too many', async () => {
    const { connect, server } = await openResp();
    vi.spyOn(server, 'schedule').mockImplementation((connection) => connection.startCommands(true));
    expect(await connect().pipeline('SET a 1', 'PING')).toEqual([
      expect.stringContaining('This node is overloaded'),
      '+PONG',
    ]);
    expect(server.frontEnd.rejectedForLoad).toBe(1);
  });

  it('closes its connections, ever more seldom, while the node sheds its clients', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => void vi.useRealTimers());
    const { connect } = await openResp({ shedsClients: () => true });
    for (const keptMs of [5_000, 5_000, 11_000]) {
      const client = connect();
      await client.send('PING');
      vi.advanceTimersByTime(keptMs);
      expect(await client.send('PING')).toBe('+PONG');
      vi.advanceTimersByTime(1_000);
      expect(await client.send('PING')).toBe('closed');
    }
  });

  it('replies to what has begun before it stops', async () => {
    const { connect, server, service } = await openResp();
    const { begun, release } = holdWrites(service);
    const client = connect();
    const written = client.send('SET a 1');
    await expect.poll(() => begun).toEqual(['a']);
    const stopped = server.stop(60_000);
    const late = client.send('SET b 1');
    release();
    expect([await written, await late, await stopped]).toEqual(['+OK', 'closed', undefined]);
  });
});
