// @module-tag ci

import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { VERBS } from '@meridian/core/cluster/access/grants';
import { NO_ACCESS_DEFINITION } from '@meridian/core/cluster/definitions/access-definition';
import { describe, expect, it } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import type { ClosedAccess } from '../../node/access/closed-access.ts';
import { openResp } from '../resp.testing.ts';
import { expectReplies } from '../transcript.testing.ts';

/** Deliveries and watches need the simulated node's time, which otherwise passes only while a call waits. */
async function open(opening?: Parameters<typeof openResp>[0]) {
  const opened = await openResp(opening);
  const pass = (ms: number) => opened.node.onCluster((cluster) => cluster.time.sleep(ms));
  async function inTime<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false;
    const done = work.finally(() => (isDone = true));
    while (!isDone) await pass(20).then(() => new Promise(setImmediate));
    return done;
  }
  await pass(4_000);
  return { ...opened, pass, inTime };
}

const error = (start: string) => expect.stringMatching(new RegExp(`^-${start}`));

describe('a subscriber', () => {
  it('gets any bytes by channel, pattern and shard channel, in their order', async () => {
    const { connect, inTime } = await open();
    const [subscriber, publisher] = [connect(), connect()];
    const [name, large] = ['n\xff\r\n\0', '\xfe'.repeat(100_000)];
    expect(await subscriber.pipeline(['SUBSCRIBE', name], 'PSUBSCRIBE n*', ['SSUBSCRIBE', name])).toEqual([
      ['subscribe', name, 1],
      ['psubscribe', 'n*', 2],
      ['ssubscribe', name, 1],
    ]);
    const sent = publisher.pipeline(['PUBLISH', name, '\x80\r\n'], 'PUBLISH other 1', ['SPUBLISH', name, large]);
    expect(await sent).toEqual([2, 0, 1]);
    expect(await inTime(subscriber.replies(3))).toEqual([
      ['message', name, '\x80\r\n'],
      ['pmessage', 'n*', name, '\x80\r\n'],
      ['smessage', name, large],
    ]);
  });

  it('gets what was published before it unsubscribes ahead of the confirmation, and nothing after it', async () => {
    const { connect } = await open();
    const [subscriber, publisher] = [connect(), connect()];
    await subscriber.send('SUBSCRIBE a');
    await publisher.send('PUBLISH a 1');
    expect([await subscriber.send('UNSUBSCRIBE'), await subscriber.reply()]).toEqual([
      ['message', 'a', '1'],
      ['unsubscribe', 'a', 0],
    ]);
    expect([await publisher.send('PUBLISH a 2'), await subscriber.send('PING')]).toEqual([0, '+PONG']);
  });

  it('may send other commands in RESP3, and in RESP2 only after RESET', async () => {
    const { connect, inTime } = await open();
    expect(await connect().pipeline('SUBSCRIBE a', 'GET k', 'PING', 'RESET', 'GET k', 'PUBLISH a 1')).toEqual([
      ['subscribe', 'a', 1],
      error("ERR Can't execute 'get'"),
      ['pong', ''],
      '+RESET',
      null,
      0,
    ]);
    const client = connect();
    const replies = await client.pipeline('HELLO 3', 'SUBSCRIBE a', 'PING', 'PUBLISH a 1');
    expect([...replies.slice(1), await inTime(client.reply())]).toEqual([
      ['>', 'subscribe', 'a', 1],
      '+PONG',
      1,
      ['>', 'message', 'a', '1'],
    ]);
  });

  it('is disconnected if it never reads, and the others get everything', async () => {
    const { connect, inTime, logged } = await open({ limits: { unreadMessageBytesMax: 1024 * 1024 } });
    const [deaf, reader, publisher] = [connect(), connect(), connect()];
    await Promise.all([deaf.send('SUBSCRIBE a'), reader.send('SUBSCRIBE a')]);
    deaf.socket.pause();
    const body = 'x'.repeat(512 * 1024);
    let receivers = 2;
    for (let count = 0; count < 200 && receivers === 2; count++) {
      receivers = (await publisher.send(['PUBLISH', 'a', body])) as number;
      expect(((await inTime(reader.reply())) as string[])[2]).toHaveLength(body.length);
    }
    expect(receivers).toBe(1);
    expect(logged.filter((line) => line.includes('redis.subscriber_too_slow'))).toHaveLength(1);
  });

  it('does not make room for a new connection, as an idle client does', async () => {
    const { connect } = await open({ limits: { connectionsMax: 2 } });
    const [subscriber, idle] = [connect(), connect()];
    await subscriber.send('SUBSCRIBE a');
    await idle.send('PING');
    await expect.poll(() => connect().send('PUBLISH a 1'), { interval: 300 }).toBe(1);
    await idle.closed;
  });
});

describe.each(['eventual', 'strong'] as const)('a transaction in a namespace of mode %s', (mode) => {
  it('publishes once if it is committed, and otherwise not at all', async () => {
    const { connect, inTime, service } = await open();
    await service.namespaces.put('app', { mode }, { requestId: '', level: 'eventual', timeoutMs: 1_000 });
    const [subscriber, client] = [connect(), connect()];
    await subscriber.pipeline('AUTH app any', 'SUBSCRIBE a');
    const exec = async (...commands: readonly string[]) =>
      (await inTime(client.pipeline('MULTI', ...commands, 'EXEC'))).at(-1);
    await client.pipeline('AUTH app any', 'WATCH k', 'SET k 1');
    expect(await exec('PUBLISH a never', 'SET k 2')).toBeNull();
    expect(await exec('PUBLISH a never', 'SUBSCRIBE b')).toEqual(error('EXECABORT'));
    expect(await exec('PUBLISH a 1', 'INCR k', 'SET other 1', 'PUBLISH a 2')).toEqual([1, 2, '+OK', 1]);
    expect([await subscriber.send('UNSUBSCRIBE'), ...(await subscriber.replies(2))]).toEqual([
      ['message', 'a', '1'],
      ['message', 'a', '2'],
      ['unsubscribe', 'a', 0],
    ]);
  });
});

describe('permissions on channels', () => {
  const rules: AccessRules = {
    mode: 'enforce',
    tokens: [
      { name: 'admin', sha256: sha256('admins'), roles: ['admin'] },
      { name: 'neighbour', sha256: sha256('neighbours'), roles: ['neighbour'] },
    ],
    roles: new Map([['neighbour', [{ verbs: VERBS, namespace: 'default', prefix: 'mine/' }]]]),
    anonymous: [],
  };

  it('are those of keys, and a command that lacks one subscribes to nothing', async () => {
    const { connect, inTime } = await open({ rules });
    const rejected = [
      ...['PUBLISH other 1', 'SPUBLISH other 1', 'SUBSCRIBE mine/a other', 'SSUBSCRIBE other', 'PSUBSCRIBE m*'],
      ...['PUBSUB CHANNELS', 'PUBSUB NUMSUB other', 'PUBSUB NUMPAT', 'PUBSUB SHARDCHANNELS', 'PUBSUB SHARDNUMSUB a'],
      ...['SUBSCRIBE __keyevent@0__:set', 'SUBSCRIBE __keyspace@0__:other', 'PSUBSCRIBE __keyspace@1__:mine/*'],
    ];
    const allowed = ['PUBSUB CHANNELS mine/*', 'PSUBSCRIBE mine/*', 'PSUBSCRIBE __keyspace@0__:mine/*'];
    expect(await inTime(connect().pipeline('AUTH neighbours', ...rejected, ...allowed))).toEqual([
      '+OK',
      ...rejected.map(() => error('NOPERM')),
      [],
      ['psubscribe', 'mine/*', 1],
      ['psubscribe', '__keyspace@0__:mine/*', 2],
    ]);
    const elsewhere = await connect().pipeline('AUTH vault neighbours', 'PUBSUB NUMSUB', 'SUBSCRIBE mine/a');
    expect(elsewhere).toEqual(['+OK', error('NOPERM'), error('NOPERM')]);
  });

  it.each(['a', '__keyevent@0__:set'])('end with the token of an idle subscriber of %s', async (channel) => {
    const { connect, access, inTime, logged } = await open({ rules });
    const token = { id: '1', name: 'app', sha256: sha256('apps'), roles: ['reader'], expiresAtMs: null };
    (access as ClosedAccess).setApiTokensAndRoles({ ...NO_ACCESS_DEFINITION, tokens: [token] });
    const client = connect();
    expect(await inTime(client.pipeline('AUTH apps', ['SUBSCRIBE', channel]))).toEqual([
      '+OK',
      ['subscribe', channel, 1],
    ]);
    (access as ClosedAccess).setApiTokensAndRoles(NO_ACCESS_DEFINITION);
    expect(await inTime(client.reply())).toBe('closed');
    expect(logged.join()).toMatch(/redis\.subscription_failed.*NOAUTH/);
  });
});

describe('events of keys', () => {
  it('tell of set, del and expired in the database that is named', async () => {
    const { connect, inTime } = await open();
    const [subscriber, writer] = [connect(), connect()];
    await writer.pipeline('SET before 1', 'SELECT 2');
    const pattern = '__key*@2__:*';
    await inTime(subscriber.send(['PSUBSCRIBE', pattern]));
    const told = (key: string, event: string) => [
      ['pmessage', pattern, `__keyspace@2__:${key}`, event],
      ['pmessage', pattern, `__keyevent@2__:${event}`, key],
    ];
    await connect().send('SET elsewhere 1');
    for (const [command, expected] of [
      ['SET \xc3\xa4 1', told('\xc3\xa4', 'set')],
      ['DEL \xc3\xa4', told('\xc3\xa4', 'del')],
      ['SET b 1 EX 3', [...told('b', 'set'), ...told('b', 'expired')]],
    ] as const) {
      await writer.send(command);
      expect(await inTime(subscriber.replies(expected.length))).toEqual(expected);
    }
  });

  it('of the selected database reach only the subscriptions that match, also after another has ended', async () => {
    const { connect, inTime } = await open();
    const subscriber = connect();
    const [set, del, pattern] = ['__keyevent@1__:set', '__keyevent@1__:del', '__keyspace@*__:k'];
    await inTime(subscriber.pipeline('SELECT 1', `SUBSCRIBE ${set}`, `SUBSCRIBE ${del}`, `PSUBSCRIBE ${pattern}`));
    expect(await subscriber.send(`UNSUBSCRIBE ${del}`)).toEqual(['unsubscribe', del, 2]);
    await connect().pipeline('SELECT 1', 'SET k 1');
    expect(await inTime(subscriber.replies(2))).toEqual([
      ['pmessage', pattern, '__keyspace@1__:k', 'set'],
      ['message', set, 'k'],
    ]);
  });

  it('have a limit on subscriptions, in which each counts once and until it ends', async () => {
    const { connect, inTime } = await open({ limits: { keySubscriptionsMax: 1 } });
    const transcript = `
      UNSUBSCRIBE => ["unsubscribe" null 0]
      SUBSCRIBE __keyevent@16__:set => -ERR DB index is out of range
      SUBSCRIBE __keyevent@0__:set => ["subscribe" "__keyevent@0__:set" 1]
      SUBSCRIBE __keyevent@0__:set => ["subscribe" "__keyevent@0__:set" 1]
      SUBSCRIBE __keyevent@0__:del => -VALUE_TOO_LARGE...
      UNSUBSCRIBE => ["unsubscribe" "__keyevent@0__:set" 0]
      SUBSCRIBE __keyevent@0__:del => ["subscribe" "__keyevent@0__:del" 1]
      PING => ["pong" ""]
    `;
    await inTime(expectReplies(connect(), transcript));
  });

  it('end the connection if the watch is reset', async () => {
    const { connect, inTime, service } = await open();
    const client = connect();
    const options = { requestId: '', level: 'eventual', timeoutMs: 1_000 } as const;
    await service.namespaces.put('app', { conflict: 'siblings' }, options);
    await inTime(client.pipeline('AUTH app any', 'SUBSCRIBE __keyevent@0__:del'));
    await service.namespaces.put('app', { conflict: 'lww' }, options);
    expect(await inTime(client.reply())).toBe('closed');
  });

  it('are on for Spring Session, and those that never come are rejected', async () => {
    const { connect } = await open();
    const rejected = ['CONFIG SET notify-keyspace-events El', 'SUBSCRIBE __keyevent@0__:hset', 'CONFIG SET save 1'];
    const asked = ['CONFIG GET notify-keyspace-events', 'CONFIG SET notify-keyspace-events Egx'];
    expect(await connect().pipeline(...asked, ...rejected, 'PUBLISH __keyevent@0__:del k')).toEqual([
      ['notify-keyspace-events', 'g$xKE'],
      '+OK',
      ...Array.from({ length: 4 }, () => error('UNSUPPORTED')),
    ]);
  });
});
