// @module-tag ci

import {
  linkSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MeridianUnreachableError } from '@meridian/client/api/errors';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { optionsOf } from '../../node/cluster.testing.ts';
import { type CommandOptions, failingOutput, runCommand } from '../command-line.testing.ts';
import { failureText } from '../failure-text.ts';
import { ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'meridian-cli-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

const meridian = (args: readonly string[], options: CommandOptions = {}) =>
  runCommand(args, { folder: directory, ...options, env: { MERIDIAN_ENDPOINT: node.endpoint, ...options.env } });

/** The session token of the response to the request with this index. */
const sessionOf = (at: number) => node.requests[at]?.answerHeaders?.['meridian-session'] as string;

/** Three regions, so that a request at the level `quorum` has other replicas to wait for. */
const growToThreeRegions = () => node.reset({ regions: { 'us-east': 1, 'eu-central': 1, 'ap-northeast': 1 } });

describe('put and get', () => {
  it('keep the exact text of JSON, and print it if the output is piped', async () => {
    expect(await meridian(['put', 'big', '{"n":12345678901234567890,"x":1.0}'])).toEqual({ code: 0, out: '', err: '' });
    expect(await meridian(['get', 'big'])).toEqual({ code: 0, out: '{"n":12345678901234567890,"x":1.0}', err: '' });
    expect(JSON.parse((await meridian(['get', 'big', '--json'])).out)).toMatchObject({ key: 'big', conflict: false });
    expect((await meridian(['get', 'big', '--json'])).out).toContain('12345678901234567890');
  });

  it('store other values as text, and files as bytes', async () => {
    await meridian(['put', 'note', 'hello there']);
    expect((await meridian(['get', 'note'])).out).toBe('hello there');
    expect((await meridian(['get', 'note'], { isTerminal: true })).out).toBe('hello there\n');
    writeFileSync(join(directory, 'x.png'), Buffer.from([0, 255, 1]));
    await meridian(['put', 'photo', '--file', 'x.png', '--type', 'image/png']);
    expect((await node.values()).get('photo')).toEqual({ bytes: Buffer.from([0, 255, 1]), contentType: 'image/png' });
    expect((await meridian(['get', 'photo'], { isTerminal: true })).out).toContain('<3 B of image/png');
    await meridian(['put', 'piped', '-'], { stdin: 'from stdin' });
    expect((await meridian(['get', 'piped'])).out).toBe('from stdin');
  });

  it('print text as text', async () => {
    await meridian(['put', 'note', '123 "x"\n', '--type', 'text/plain']);
    expect((await meridian(['get', 'note'], { isTerminal: true })).out).toBe('123 "x"\n');
    expect(JSON.parse((await meridian(['get', 'note', '--json'])).out)).toMatchObject({ value: '123 "x"\n' });
    expect((await meridian(['list', '--values'])).out).toBe('note\t"123 \\"x\\"\\n"\n');
  });

  it('warn that broken JSON is stored as text', async () => {
    const broken = await meridian(['put', 'k', '{"items":3,}']);
    expect(broken).toMatchObject({ code: 0, out: '' });
    expect(broken.err).toMatch(/^Stored as text, because the value is not valid JSON \(.+\)\.\n$/);
    for (const args of [['hello'], ['{"items":3}'], ['{x', '--type', 'text/plain']])
      expect((await meridian(['put', 'k', ...args])).err).toBe('');
  });

  it.each([
    ['90', 90],
    ['90s', 90],
    ['5m', 300],
    ['12h', 43_200],
    ['7d', 604_800],
  ])('accept the TTL %s', async (ttl, seconds) => {
    await meridian(['put', 'k', '1', '--ttl', ttl]);
    expect(node.requests[0]?.body.toString()).toBe(`{"value":1,"ttl":${seconds}}`);
  });

  it('accept null for a value that never expires', async () => {
    await meridian(['put', 'k', '1', '--ttl', 'null']);
    await meridian(['put', 'k', 'text', '--ttl', 'null']);
    expect(node.requests.map(({ path, body }) => `${path} ${body}`)).toEqual([
      '/kv/k {"value":1,"ttl":null}',
      '/kv/k?ttl=null text',
    ]);
  });

  it('store the same value with and without --create', async () => {
    const bytes = Buffer.from([0, 255, 254, 65]);
    writeFileSync(join(directory, 'x.png'), bytes);
    for (const args of [
      ['n', '{"n":12345678901234567890,"x":1.0}'],
      ['note', 'hello there'],
      ['bytes', '--file', 'x.png'],
      ['photo', '--file', 'x.png', '--type', 'image/png'],
    ]) {
      const [key, ...value] = args;
      expect((await meridian(['put', `put ${key}`, ...value])).code).toBe(0);
      expect((await meridian(['put', `new ${key}`, ...value, '--create'])).code).toBe(0);
      expect((await node.values()).get(`new ${key}`)).toEqual((await node.values()).get(`put ${key}`));
    }
    expect((await node.values()).get('new photo')).toEqual({ bytes, contentType: 'image/png' });
  });

  it('replace control characters on a terminal', async () => {
    await meridian(['put', 'evil', 'a\u001b[2Jb']);
    expect((await meridian(['get', 'evil'], { isTerminal: true })).out).toBe('a\ufffd[2Jb\n');
    // JSON does not escape control characters beyond ASCII, and U+009B has the effect of ESC [.
    await meridian(['put', 'evil', '"a\u009b2Jb"']);
    expect((await meridian(['get', 'evil'], { isTerminal: true })).out).toBe('"a\ufffd2Jb"\n');
    expect((await meridian(['list', '--values'], { isTerminal: true })).out).toBe('evil\t"a\ufffd2Jb"\n');
    expect((await meridian(['get', 'evil'])).out).toBe('"a\u009b2Jb"');
    await meridian(['put', 'a\u001b[2Jb', '1']);
    expect((await meridian(['delete', 'a\u001b[2Jb'], { isTerminal: true })).out).toBe('deleted "a\\u001b[2Jb"\n');
  });

  it('list text on one line, and other bytes as their media type', async () => {
    await meridian(['put', 'a', 'hello']);
    await meridian(['put', 'b', 'two\nlines']);
    await meridian(['put', 'c', 'x', '--type', 'image/png']);
    const lines = 'a\thello\nb\t"two\\nlines"\nc\t<image/png>\n';
    expect((await meridian(['list', '--values'])).out).toBe(lines);
    expect((await meridian(['list', '--values'], { isTerminal: true })).out).toBe(lines);
  });

  it('print concurrent values, the winner first', async () => {
    await growToThreeRegions();
    await node.simulated.onCluster(async (cluster) => {
      await cluster.put('us-east-1', 'cart', 'x');
      const later = { body: Buffer.from('{"items":3}'), contentType: 'application/json' };
      await cluster.time.sleep(5);
      await cluster.node('eu-central-1').service.keyValues.put('default', 'cart', later, '', optionsOf());
      await cluster.settle();
    });
    const { out } = await meridian(['get', 'cart'], { isTerminal: true });
    expect(out).toContain('2 concurrent values');
    expect(out.indexOf('eu-central')).toBeLessThan(out.indexOf('us-east'));
    expect(out).toContain('  {\n    "items": 3\n  }');
    // The output for programs stays as it is.
    expect(await meridian(['get', 'cart'])).toEqual({
      code: 0,
      out: '{"items":3}',
      err: '"cart" has 2 concurrent values, and only the latest is printed. To see all, add --json.\n',
    });
  });

  it('use the namespace and consistency of their flags, and print a receipt', async () => {
    await growToThreeRegions();
    await node.putNamespace('shop');
    await meridian(['put', 'a/b', '1', '--namespace', 'shop', '--consistency', 'quorum']);
    expect(node.requests[0]?.path).toBe('/namespaces/shop/kv/a/b?consistency=quorum');
    const { err } = await meridian(['get', 'a/b', '--namespace', 'shop', '--receipt', '--json']);
    expect(err).toBe('');
    const flags = ['--namespace', 'shop', '--consistency', 'quorum', '--receipt'];
    expect((await meridian(['get', 'a/b', ...flags], { isTerminal: true })).err).toContain(
      'quorum at us-east-1 in us-east · 2 of 3 replicas',
    );
  });

  it('send a consistency level only if a flag or setting names one', async () => {
    await meridian(['put', 'k', '1']);
    await meridian(['put', 'k', '1'], { env: { MERIDIAN_CONSISTENCY: 'quorum' } });
    await meridian(['put', 'k', '1', '--consistency', 'strong'], { env: { MERIDIAN_CONSISTENCY: 'quorum' } });
    expect(node.requests.map(({ path }) => path)).toEqual([
      '/kv/k',
      '/kv/k?consistency=quorum',
      '/kv/k?consistency=strong',
    ]);
  });

  it('print a timeline with --explain, also for a missing key', async () => {
    await growToThreeRegions();
    const atQuorum = (args: readonly string[]) => meridian([...args, '--consistency', 'quorum']);
    // A delete has two rounds, because it reads first.
    const timeline =
      /round 1 {2}eu-central-1 {2}eu-central +━+ +7\d ms\n(?:1 round|round 2 .*\n2 rounds) · 2 of 3 replicas responded · \d+ ms in total\n/;
    for (const args of [
      ['put', 'k', '1'],
      ['get', 'k'],
      ['delete', 'k'],
      ['get', 'k'],
    ])
      expect((await atQuorum([...args, '--explain'])).err).toMatch(timeline);
    const { out, err } = await atQuorum(['put', 'k', '1', '--explain', '--json']);
    expect(err).toBe('');
    expect(JSON.parse(out)).toMatchObject({
      etag: node.requests.at(-1)?.answerHeaders?.etag?.slice(1, -1),
      receipt: JSON.parse(String(node.requests.at(-1)?.answerHeaders?.['meridian-receipt'])),
    });
    for (const args of [
      ['get', 'k'],
      ['delete', 'k'],
    ])
      expect(JSON.parse((await atQuorum([...args, '--explain', '--json'])).out)).toMatchObject({
        key: 'k',
        receipt: { level: 'quorum', replicasAnswered: 2 },
      });
    for (const flag of ['--explain', '--receipt']) {
      const missing = await atQuorum(['get', 'none', flag, '--json']);
      expect(JSON.parse(missing.err)).toMatchObject({ code: 'KEY_NOT_FOUND', exitCode: 3, receipt: { rounds: 1 } });
    }
    expect(JSON.parse((await meridian(['get', 'none', '--json'])).err)).not.toHaveProperty('receipt');
  });

  it('keep a session in a file between commands', async () => {
    await meridian(['put', 'k', '1', '--session', 's.token']);
    await meridian(['get', 'k', '--session', 's.token']);
    expect(node.requests[0]?.headers['meridian-session']).toBeUndefined();
    expect(node.requests[0]?.path).toContain('consistency=session');
    expect(node.requests[1]?.headers['meridian-session']).toBe(sessionOf(0));
    expect(readFileSync(join(directory, 's.token'), 'utf8')).toBe(`${sessionOf(1)}\n`);
    // A rejected write updates the session too, because it showed that the key exists.
    await node.put('other', '1');
    expect((await meridian(['put', 'other', '1', '--create', '--session', 's.token'])).code).toBe(4);
    expect(sessionOf(2)).not.toBe(sessionOf(1));
    expect(readFileSync(join(directory, 's.token'), 'utf8')).toBe(`${sessionOf(2)}\n`);
  });

  it('replace the session file at once, so that no reader sees an empty one', async () => {
    const path = join(directory, 's.token');
    await meridian(['put', 'k', '0']);
    const old = `${sessionOf(0)}\n`;
    writeFileSync(path, old, { mode: 0o640 });
    // A reader that has the old file open still reads the whole old token.
    linkSync(path, join(directory, 'before'));
    symlinkSync(path, join(directory, 'link'));
    await meridian(['put', 'k', '1', '--session', 'link']);
    expect(sessionOf(1)).not.toBe(sessionOf(0));
    expect(readFileSync(path, 'utf8')).toBe(`${sessionOf(1)}\n`);
    expect(readFileSync(join(directory, 'before'), 'utf8')).toBe(old);
    expect(statSync(path).mode & 0o777).toBe(0o640);
    expect(lstatSync(join(directory, 'link')).isSymbolicLink()).toBe(true);
    expect(readdirSync(directory).sort()).toEqual(['before', 'link', 's.token']);
  });

  it('write the token into the old file if they cannot replace it', async () => {
    const path = join(directory, 's.token');
    const existingLink = join(directory, `s.token.${process.pid}.partial`);
    await meridian(['put', 'k', '0']);
    writeFileSync(path, `${sessionOf(0)}\n`);
    writeFileSync(join(directory, 'else'), 'mine');
    symlinkSync(join(directory, 'else'), existingLink);
    await meridian(['put', 'k', '1', '--session', 's.token']);
    expect(sessionOf(1)).not.toBe(sessionOf(0));
    expect(readFileSync(path, 'utf8')).toBe(`${sessionOf(1)}\n`);
    expect(readFileSync(join(directory, 'else'), 'utf8')).toBe('mine');
    expect(lstatSync(existingLink).isSymbolicLink()).toBe(true);
  });

  it('do not replace a device that --session names', async () => {
    expect((await meridian(['put', 'k', '1', '--session', '/dev/null'])).code).toBe(0);
    expect(lstatSync('/dev/null').isCharacterDevice()).toBe(true);
  });

  it('send nothing if the session file cannot be written', async () => {
    for (const file of ['.', 'missing/s.token']) {
      const { code, err } = await meridian(['put', 'k', '1', '--session', file]);
      expect(code).toBe(2);
      expect(err).toMatch(
        /^meridian: .*to keep a session token \((EISDIR|ENOENT)\); give --session a writable file\n$/,
      );
    }
    expect(node.requests).toEqual([]);
  });
});

describe('conditions', () => {
  it('accept the entity tag that get prints, with or without quotes', async () => {
    await node.putNamespace('exact', { mode: 'strong' });
    const inExact = (...args: readonly string[]) => meridian([...args, '--namespace', 'exact']);
    const tagNow = async () => (JSON.parse((await inExact('get', 'k', '--json')).out) as { etag: string }).etag;
    await inExact('put', 'k', '1');
    const first = await tagNow();
    expect(`"${first}"`).toBe(node.requests.at(-1)?.answerHeaders?.etag);
    for (const written of [(tag: string) => tag, (tag: string) => `"${tag}"`, () => '*'])
      expect((await inExact('put', 'k', '2', '--if-match', written(await tagNow()))).code).toBe(0);
    expect(await inExact('put', 'k', '9', '--if-match', first)).toEqual({
      code: 4,
      out: '',
      err: expect.stringMatching(/^meridian: [^\n]+ \(CONDITION_FAILED\)\n$/),
    });
    expect((await inExact('delete', 'k', '--if-match', first)).code).toBe(4);
    expect((await inExact('get', 'k')).out).toBe('2');
    expect((await inExact('delete', 'k', '--if-match', await tagNow())).code).toBe(0);
  });

  it('that can never hold fail with code 1, not as a conflict', async () => {
    expect(await meridian(['put', 'k', '1', '--if-match', 'v1.1'])).toMatchObject({
      code: 1,
      err: expect.stringContaining('(CONDITION_NEEDS_STRONG_NAMESPACE)'),
    });
  });

  it('send an idempotency key unchanged', async () => {
    await meridian(['put', 'k', '1', '--idempotency-key', 'order 7']);
    await meridian(['put', 'n', '1', '--create', '--idempotency-key', 'order 8']);
    await meridian(['delete', 'k', '--idempotency-key', 'order 9']);
    expect(node.requests.map(({ method, headers }) => [method, headers['idempotency-key']])).toEqual([
      ['PUT', 'order 7'],
      ['POST', 'order 8'],
      ['DELETE', 'order 9'],
    ]);
  });
});

describe('exit codes', () => {
  it('show the kind of failure, with one line on stderr', async () => {
    expect(await meridian(['get', 'none'])).toEqual({ code: 3, out: '', err: 'meridian: Not found: "none".\n' });
    expect((await meridian(['delete', 'none'])).code).toBe(3);
    await meridian(['put', 'k', '1']);
    expect((await meridian(['put', 'k', '2', '--create'])).code).toBe(4);
    expect((await meridian(['delete', 'k'])).code).toBe(0);
    expect((await meridian(['get', '..'])).err).toBe(
      'meridian: ".." cannot be a key, because URLs treat it as a relative path. (INVALID_KEY)\n',
    );
    node.intercept = () => ({
      status: 503,
      body: {
        code: 'QUORUM_UNAVAILABLE',
        detail: 'Too few replicas answer.',
        required: 2,
        reached: 1,
        missingRegions: ['eu-central'],
      },
    });
    expect(await meridian(['get', 'k'])).toEqual({
      code: 1,
      out: '',
      err: 'meridian: Too few replicas answer: required 2, reached 1, missing eu-central (QUORUM_UNAVAILABLE)\n',
    });
    const unreachable = await meridian(['get', 'k', '--endpoint', 'http://127.0.0.1:9']);
    expect(unreachable.code).toBe(5);
    expect(unreachable.err).toMatch(/^meridian: http:\/\/127\.0\.0\.1:9 does not answer: [^\n]+\n$/);
    const rejected = new MeridianUnreachableError('http://a', 'nothing listens there', {
      isTimeout: false,
      wasSent: false,
    });
    expect(failureText(rejected, false)).toMatch(/^meridian: http:\/\/a does not answer: [^\n]+ with --endpoint\.\n$/);
  });

  it('of requests to another server are 1, not 3', async () => {
    node.intercept = () => ({ status: 404, body: { code: 'NO_SUCH_PATH', detail: 'There is nothing here.' } });
    expect((await meridian(['get', 'k'])).code).toBe(1);
    const page = createServer((request, response) => request.resume().on('end', () => response.end('<html>')));
    await new Promise<void>((resolve) => page.listen(0, '127.0.0.1', resolve));
    const endpoint = `http://127.0.0.1:${(page.address() as AddressInfo).port}`;
    try {
      for (const args of [
        ['get', 'k'],
        ['put', 'k', '1'],
        ['put', 'k', 'text', '--create'],
        ['delete', 'k'],
      ])
        expect(await meridian([...args, '--endpoint', endpoint])).toEqual({
          code: 1,
          out: '',
          err: `meridian: The server at ${endpoint} is not a Meridian node. (NOT_MERIDIAN)\n`,
        });
    } finally {
      page.closeAllConnections();
      page.close();
    }
  });

  it.each([
    [['get']],
    [['nope']],
    [['get', 'k', '--nope']],
    [['put', 'k']],
    [['put', 'k', '1', '--ttl', '0']],
    [['put', 'k', '1', '--ttl', '5w']],
    [['put', 'k', '1', '--if-match', '']],
    [['put', 'k', '1', '--idempotency-key', '']],
    [['put', 'k', '1', '--context', '\u2713']],
    [['put', 'k', '1', '--context', '']],
    [['put', 'k', '1', '--type', 'a/b\nc']],
    [['delete', 'k', '--context', '\u2713']],
    [['put', 'k', '1', '--create', '--if-match', 'v1.1']],
    [['delete', 'a', 'b', '--if-match', 'v1.1']],
    [['delete', 'a', 'b', '--idempotency-key', 'x']],
    [['get', 'k', '--consistency', 'much']],
    [['list', '--limit', '0']],
    [['import', 'missing.ndjson']],
    [['demo', '--engine', 'mysql']],
    [['demo', '--data-dir', '/dev/null']],
    [['demo', '--data-dir', '/proc/none']],
    [['demo', '--data-dir', '/proc/none/deeper']],
    [['export', '.']],
    [['serve', '--node', 'us-1']],
    [['wan', 'loss', '2']],
  ])('are 2 with one line for %j', async (args) => {
    const { code, err, out } = await meridian(args);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toMatch(/^meridian: [^\n]+\n$/);
  });

  it('come with a line of JSON if --json is given', async () => {
    const failure = async (...args: readonly string[]) => {
      const { code, err, out } = await meridian([...args, '--json']);
      expect(out).toBe('');
      const failed = JSON.parse(err) as object;
      expect(failed).toMatchObject({ error: expect.stringMatching(/./) as string, exitCode: code });
      return failed;
    };
    expect(await failure('get', 'none')).toMatchObject({ exitCode: 3, code: 'KEY_NOT_FOUND' });
    expect(await failure('get')).toMatchObject({ exitCode: 2 });
    expect(await failure('get', 'k', '--consistency', 'much')).toMatchObject({ exitCode: 2 });
    expect(await failure('get', 'k', '--endpoint', 'http://127.0.0.1:9')).toMatchObject({ exitCode: 5 });
    node.intercept = () => ({
      status: 503,
      body: { code: 'QUORUM_UNAVAILABLE', detail: 'x', required: 2, reached: 1 },
    });
    expect(await failure('put', 'k', '1')).toMatchObject({
      exitCode: 1,
      code: 'QUORUM_UNAVAILABLE',
      status: 503,
      required: 2,
      reached: 1,
    });
    // After `--`, it is a key and not a flag.
    expect((await meridian(['get', '--', '--json'])).err).toMatch(/^meridian: /);
  });

  it('are 0 for the help of every command', async () => {
    for (const command of [
      'get',
      'put',
      'delete',
      'list',
      'status',
      'wan',
      'import',
      'export',
      'demo',
      'serve',
      'init',
      'secret',
      'token',
      'token create',
      'role',
      'role set',
    ]) {
      const { code, out } = await meridian([...command.split(' '), '--help']);
      expect(code).toBe(0);
      expect(out).toContain('Examples:');
      for (const line of out.split('\n')) expect(line.length).toBeLessThanOrEqual(100);
    }
  });
});

describe('list', () => {
  it('takes a prefix as an argument, but no pattern', async () => {
    for (const key of ['order:1', 'user:1']) await meridian(['put', key, '1']);
    for (const how of [['order:'], ['--prefix', 'order:'], ['order:', '--prefix', 'order:']])
      expect(await meridian(['list', ...how])).toEqual({ code: 0, out: 'order:1\n', err: '' });
    expect((await meridian(['list', 'order:', '--prefix', 'user:'])).code).toBe(2);
    expect((await meridian(['list', 'user:*'])).err).toContain('A prefix needs no "*": meridian list user:\n');
  });

  it('prints the receipt of each page with --receipt', async () => {
    await growToThreeRegions();
    for (const key of ['a', 'b']) await meridian(['put', key, '1']);
    const { out, err } = await meridian(['list', '--receipt', '--consistency', 'quorum']);
    expect(out).toBe('a\nb\n');
    expect(err).toMatch(/^quorum at us-east-1 in us-east · 2 of 3 replicas · [^\n]*\n$/);
    const asJson = await meridian(['list', '--limit', '1', '--receipt', '--json']);
    expect(asJson.out.split('\n')).toHaveLength(2);
    expect(JSON.parse(asJson.err)).toMatchObject({ receipt: { node: 'us-east-1' } });
    expect((await meridian(['list'])).err).toBe('');
  });

  it('has --receipt, but import and export reject it, because batches have no receipts', async () => {
    for (const command of ['import', 'export']) {
      expect(await meridian([command, '--receipt'])).toEqual({
        code: 2,
        out: '',
        err: "meridian: unknown option '--receipt'\n",
      });
    }
  });

  it('prints the keys of several pages, up to a limit', async () => {
    for (let at = 10; at < 40; at++) await node.put(`k${at}`, `${at}`);
    expect((await meridian(['list', '--prefix', 'k1'])).out.split('\n')).toHaveLength(11);
    expect((await meridian(['list', '--limit', '2', '--values'])).out).toBe('k10\t10\nk11\t11\n');
    const last = (await meridian(['list', '--reverse'])).out;
    expect(last).toBe(`${(await meridian(['list'])).out.trim().split('\n').reverse().join('\n')}\n`);
    expect((await meridian(['list', '--limit', '25'])).out.split('\n')).toHaveLength(26);
  });
});

describe('an output that cannot be written', () => {
  beforeEach(() => node.put('k1', '1'));

  it.each([['list'], ['export'], ['status --watch 0.1']])(
    'ends %s without an error if the reader closed the pipe',
    async (line) => {
      // The listing never ends, so only the closed pipe can end the command.
      const { listing } = node.simulated.service;
      const page = await listing.list('default', { prefix: '', limit: 1 }, optionsOf());
      listing.list = async () => ({ ...page, cursor: 'more' });
      const stdout = failingOutput('EPIPE');
      expect(await meridian(line.split(' '), { stdout })).toEqual({ code: 0, out: '', err: '' });
      expect(node.requests.length).toBeLessThanOrEqual(2);
    },
  );

  it.each([['list'], ['export'], ['get k1'], ['status']])('makes %s fail with one line', async (line) => {
    const stdout = failingOutput('ENOSPC');
    expect(await meridian(line.split(' '), { stdout })).toEqual({
      code: 1,
      out: '',
      err: 'meridian: Cannot write to standard output (ENOSPC), so the output is incomplete. Check the file or pipe that receives it.\n',
    });
  });
});

describe('secret', () => {
  it('creates a file, and never overwrites one', async () => {
    expect((await meridian(['secret', 'c.secret'])).code).toBe(0);
    expect(await meridian(['secret', 'c.secret'])).toMatchObject({
      code: 2,
      err: expect.stringContaining('exists already') as string,
    });
  });
});
