// @module-tag release/clients

import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import '../../support/property-seed.ts';
import { RedisServerProcess } from '../../support/redis/redis.ts';
import { encodeCommand, RespClient, type RespReply } from '../../support/redis/resp-client.ts';
import { requireDownload } from '../../support/requirements.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];

let cluster: Cluster;
let basePort: number;
const portOf = (node: string): number => basePort + NODES.indexOf(node);
const start = (node: string) => cluster.start(node, { args: ['--redis-listen', `127.0.0.1:${portOf(node)}`] });

function connect(node: string, namespace: string): RespClient {
  const client = new RespClient(portOf(node));
  onTestFinished(() => void client.socket.destroy());
  void client.send(`AUTH ${namespace} any`);
  return client;
}

beforeAll(async () => {
  [cluster, basePort] = await Promise.all([
    newCluster({ us: ['us-1'], eu: ['eu-1'], ap: ['ap-1'] }, 40),
    freeBasePort(3),
  ]);
  await Promise.all(NODES.map(start));
  await cluster.waitUntilConnected();
  const client = cluster.client('us-1');
  await client.putNamespace('chat', { conflict: 'lww' });
  await client.putNamespace('exact', { mode: 'strong' });
  await client.putNamespace('europe', { placement: { eu: 1 } });
});
afterAll(() => cluster?.remove());

it("serves socket.io's Redis adapters between three regions", async () => {
  requireDownload('packages from npm');
  const cwd = join(cluster.directory, 'clients');
  cpSync(join(import.meta.dirname, '../../apps/redis-clients'), cwd, { recursive: true });
  const run = (program: string, ...args: readonly string[]) =>
    promisify(execFile)(program, args, { cwd, timeout: 500_000 }).then(
      ({ stdout }) => stdout,
      (error: Error & { stdout: string }) => Promise.reject(new Error(error.message + error.stdout)),
    );
  await run('npm', 'ci', '--loglevel=error', '--no-audit');
  const urls = NODES.map((node) => `redis://chat:any@127.0.0.1:${portOf(node)}`);
  // The adapter leaves timers running.
  expect(await run(process.execPath, '--test-reporter=tap', '--test-force-exit', 'socket-io.mjs', ...urls)).toContain(
    '# pass 4\n',
  );
});

const WORDS: Readonly<Record<string, readonly string[]>> = {
  C: ['a', 'ab', '', '\xff\r\n'],
  P: ['*', 'a*', '?', '[^a]*', '\\a'],
};
/** An UNSUBSCRIBE without names is left out, because Redis confirms in no certain order. */
const OF_SUBSCRIBER =
  'SUBSCRIBE C|SUBSCRIBE C C|SSUBSCRIBE C C|PSUBSCRIBE a*|UNSUBSCRIBE C C|SUNSUBSCRIBE C|PUNSUBSCRIBE|PUNSUBSCRIBE P|PING|PING C|GET k|SUBSCRIBE|RESET';
const OF_PUBLISHER =
  'PUBLISH C C|PUBLISH C C|SPUBLISH C C|PUBLISH C|PUBSUB NUMSUB C C|PUBSUB NUMSUB|PUBSUB SHARDNUMSUB C|PUBSUB NUMPAT|PUBSUB NUMPAT C|PUBSUB CHANNELS P|PUBSUB CHANNELS P P|PUBSUB SHARDCHANNELS';

/** All that comes for a command. The PING behind it marks the end, whether or not the client is subscribed. */
async function repliesTo(client: RespClient, command: readonly string[]): Promise<RespReply[]> {
  client.socket.write(encodeCommand(command) + encodeCommand(['PING', 'end']), 'latin1');
  const replies: RespReply[] = [];
  for (
    let reply = await client.reply();
    !/end$|^closed$/.test([reply].flat().at(-1) as string);
    reply = await client.reply()
  )
    replies.push(Array.isArray(reply) && /CHANNELS/.test(command.join()) ? (reply as string[]).toSorted() : reply);
  return replies;
}

it.each([2, 3])('replies to random commands as Redis does, in RESP%i', async (protocol) => {
  const redis = await RedisServerProcess.start();
  onTestFinished(() => redis.stop());
  const stepsOf = (forms: string, by: number) =>
    forms
      .split('|')
      .map((form) =>
        fc
          .tuple(...form.split(' ').map((word) => fc.constantFrom(...(WORDS[word] ?? [word]))))
          .map((command) => ({ by, command })),
      );
  const steps = fc.array(fc.oneof(...stepsOf(OF_SUBSCRIBER, 0), ...stepsOf(OF_PUBLISHER, 1)), {
    minLength: 40,
    maxLength: 60,
  });
  await fc.assert(
    fc.property(steps, async (script) => {
      const [own, expected] = await Promise.all(
        [portOf('us-1'), redis.port].map(async (port) => {
          const clients = [new RespClient(port), new RespClient(port)];
          for (const client of clients) await client.send(`HELLO ${protocol}`);
          const said: RespReply[] = [];
          for (const { by, command } of [...script, { by: 0, command: ['RESET'] }])
            said.push([command.join(' '), await repliesTo(clients[by] as RespClient, command)]);
          for (const { socket } of clients) socket.destroy();
          return said;
        }),
      );
      expect(own).toEqual(expected);
    }),
    { numRuns: 10, endOnFailure: true },
  );
});

it.each(['chat', 'exact'])('tells of the keys that another region changes in %s', async (namespace) => {
  const [subscriber, writer] = [connect('ap-1', namespace), connect('us-1', namespace)];
  await subscriber.send('PSUBSCRIBE __keyevent@0__:*');
  const next = async (event: string) => {
    for (;;) {
      const [, , name, key] = (await subscriber.reply()) as string[];
      if (name !== '__keyevent@0__:set' || event === 'set') return `${name} ${key}`;
    }
  };
  await writer.send('SET session 1');
  expect(await next('set')).toBe('__keyevent@0__:set session');
  await writer.send('DEL session');
  expect(await next('del')).toBe('__keyevent@0__:del session');
  await writer.send('SET brief 1 PX 1500');
  expect(await next('expired')).toBe('__keyevent@0__:expired brief');
});

it('takes messages outside the regions of a namespace, and sends subscribers away from there', async () => {
  const [subscriber, outside] = [connect('eu-1', 'europe'), connect('ap-1', 'europe')];
  await subscriber.send('SUBSCRIBE news');
  expect(await outside.pipeline('SUBSCRIBE news', 'PUBSUB NUMSUB news', 'PUBLISH news hello')).toEqual([
    expect.stringMatching(/^-UNSUPPORTED .* Subscribe at a node in eu\.$/),
    ['news', 1],
    0,
  ]);
  expect(await subscriber.reply()).toEqual(['message', 'news', 'hello']);
});

it('carries a burst that is larger than a link takes at once', async () => {
  const [subscriber, publisher] = [connect('eu-1', 'chat'), connect('us-1', 'chat')];
  await subscriber.send('SUBSCRIBE burst');
  const bodies = Array.from({ length: 40 }, (_none, at) => String(at).padEnd(100_000, '\xff'));
  await publisher.pipeline(...bodies.map((body) => ['PUBLISH', 'burst', body]));
  const messages = (await subscriber.replies(bodies.length)) as string[][];
  expect(messages.map(([, , body]) => bodies.indexOf(body as string))).toEqual([...bodies.keys()]);
});
